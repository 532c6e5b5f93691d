// Attachment: an object that belongs to the execution context of an executor. A host gives its budget to its nodes so.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/execution/context.hpp>
#include <asio/execution_context.hpp>
#include <asio/query.hpp>

#include <memory>
#include <utility>

namespace libraft::threads {

template <class Value>
class Attachment final : public asio::execution_context::service {
 public:
  /// Call it before any thread calls find() for this context.
  static void attach(const asio::any_io_executor& executor, std::shared_ptr<Value> value) {
    asio::use_service<Attachment>(asio::query(executor, asio::execution::context)).value_ = std::move(value);
  }
  /// Returns null if `executor` is empty, or if its context has no such object.
  [[nodiscard]] static std::shared_ptr<Value> find(const asio::any_io_executor& executor) {
    if (!executor) return nullptr;
    asio::execution_context& context = asio::query(executor, asio::execution::context);
    return asio::has_service<Attachment>(context) ? asio::use_service<Attachment>(context).value_ : nullptr;
  }

  // For Asio.
  static inline asio::execution_context::id id;
  explicit Attachment(asio::execution_context& context) : service(context) {}

 private:
  void shutdown() override {}

  std::shared_ptr<Value> value_;
};

}  // namespace libraft::threads
