// StoredList: a state machine with a DurableState on any FileSystem. It writes to the disk only when it is told to.
#pragma once

#include <libraft/divergence.hpp>
#include <libraft/durable_state.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <system_error>

namespace libraft::test {

/// The state is a text with the last commands, and a hash of all. So each reply shows a lost or repeated command.
class StoredList final : public StateMachine, private DurableState {
 public:
  enum class Kind {
    copied,        ///< has no DurableState
    streamed,      ///< is captured with begin_snapshot()
    files,         ///< is captured as a set of files
    never_synced,  ///< wrong: sync() does nothing
  };
  struct Counts {
    int captures = 0;
    int restores = 0;
    int commands = 0;
    bool is_full = false;  ///< set by the test: sync() finds no space
  };

  StoredList(FileSystem& files, Kind kind, std::shared_ptr<Counts> counts = std::make_shared<Counts>())
      : files_(files), kind_(kind), counts_(std::move(counts)) {
    demand(files_.create_directories("/list"));
    if (!files_.exists("/list/state").value()) return;
    const std::string stored = contents_of("/list/state");
    applied_ = stored_ = LogIndex{std::stoull(stored)};
    state_ = stored.substr(stored.find(' ') + 1);
  }

  void apply(ApplyBatch& batch) override {
    constexpr std::size_t kTextBytesMax = 3000;
    for (AppliedCommand& command : batch) {
      ++counts_->commands;
      std::string text = state_.substr(state_.find(':') + 1) + std::string(command.command()) + ',';
      if (text.size() > kTextBytesMax) text.erase(0, text.size() - kTextBytesMax);
      const std::string hash = std::to_string(stable_hash(state_ + text));
      state_.assign(hash).append(":").append(text);
      command.reply(hash);
    }
    applied_ = batch.last().index;
  }
  Result<Bytes> query(std::string_view) override { return Bytes(state_); }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override { return stored_; }
  std::unique_ptr<SnapshotTask> begin_snapshot() override {
    ++counts_->captures;
    return snapshot_of(Bytes(state_));
  }
  std::error_code restore(SnapshotReader& snapshot) override {
    const auto text = read_all(snapshot, kBytesMax);
    if (!text) return text.error();
    replace(std::string(text->view()), snapshot.meta());
    return {};
  }
  DurableState* durable_state() override { return kind_ == Kind::copied ? nullptr : this; }

  [[nodiscard]] std::error_code store() {
    const auto error = replace_file(files_, "/list", "state", std::to_string(applied_.value) + ' ' + state_);
    if (!error) stored_ = applied_;
    return error;
  }
  [[nodiscard]] const std::string& state() const { return state_; }

 private:
  static constexpr std::size_t kBytesMax = 1u << 20;

  TransferFolder transfer_folder() override { return {{std::shared_ptr<void>(), &files_}, "/transfers"}; }
  std::error_code sync() override {
    if (counts_->is_full) return errc::no_space;
    return kind_ == Kind::never_synced ? std::error_code{} : store();
  }
  std::error_code capture_files(const std::string& folder) override {
    if (kind_ != Kind::files) return DurableState::capture_files(folder);
    ++counts_->captures;
    const std::size_t half = state_.size() / 2;
    for (const auto& [name, text] :
         {std::pair("/a", state_.substr(0, half)), {"/b", ""}, {"/c", state_.substr(half)}}) {
      const auto file = files_.open(folder + name, OpenMode::create);
      if (const auto error = file ? (*file)->write_at(0, text) : file.error()) return error;
    }
    return {};
  }
  std::error_code restore_files(const std::string& folder, const SnapshotMeta& snapshot) override {
    replace(contents_of(folder + "/a") + contents_of(folder + "/b") + contents_of(folder + "/c"), snapshot);
    return {};
  }

  static void demand(std::error_code error) {
    if (error) throw std::system_error(error);
  }
  std::string contents_of(const std::string& path) { return read_file(files_, path, kBytesMax).value(); }
  void replace(std::string state, const SnapshotMeta& snapshot) {
    ++counts_->restores;
    state_ = std::move(state);
    applied_ = snapshot.last.index;
    if (kind_ == Kind::copied || applied_ < stored_) demand(store());
  }

  FileSystem& files_;
  const Kind kind_;
  const std::shared_ptr<Counts> counts_;
  std::string state_ = "0:";
  LogIndex applied_;
  LogIndex stored_;
};

}  // namespace libraft::test
