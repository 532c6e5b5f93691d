// The regular work of a node on its storage.
#include "node/health/maintenance.hpp"

#include "part_fixture.hpp"
#include "storage/forwarding_storage.hpp"
#include "support/catch.hpp"

#include <libraft/storage/memory_storage.hpp>

namespace libraft::test {

TEST_CASE_METHOD(PartFixture, "metadata that find no space do not keep a node from measuring its volume") {
  struct FullStorage final : storage::TransparentStorage {
    FullStorage() : TransparentStorage(memory_storage()) {}
    std::error_code write_memo(std::string_view) override { return errc::no_space; }
  } full;
  NodeOptions options;
  options.scrub_bytes_per_second = 0;
  int measurements = 0;
  node::Maintenance maintenance(options, full, runtime, {told, reporter, [&](auto) { ++measurements; }});
  maintenance.store(Bytes("metadata"));
  runtime.run_all();
  for (int pass = 1; pass <= 3; ++pass) {
    maintenance.on_time(maintenance.next_deadline());
    runtime.run_all();
    CHECK(measurements == pass);
  }
  CHECK(told.failures == 0);
}

}  // namespace libraft::test
