// Rules for writing, publishing, discarding and reading snapshots.
#include <libraft/error.hpp>

#include <array>
#include <thread>
#include <utility>

#include "conformance/storage_trial.hpp"

namespace libraft::testkit {
namespace {

std::string long_text() {
  std::string text;
  for (std::size_t i = 0; text.size() < 200'000; ++i) text += std::to_string(i * i) + std::string(1, char(i % 256));
  return text;
}

std::unique_ptr<SnapshotWriter> begun(StorageTrial& t, const SnapshotData& snapshot, std::string_view bytes) {
  auto writer = t.storage->create_snapshot(snapshot.meta);
  require_success(writer.error(), "create_snapshot()");
  require_success((*writer)->write(bytes), "writing a snapshot");
  return *std::move(writer);
}

void a_published_snapshot_is_the_newest(StorageTrial& t) {
  t.append(1, 10, 1);
  require_error(t.storage->newest_snapshot().error(), errc::no_snapshot, "newest_snapshot() without one");
  t.run(Do().snapshot(4, 1, "first state"), "publishing a snapshot at 4");
  t.verify("with a snapshot at 4");
  t.run(Do().snapshot(5, 1, std::string("\0\xff\n", 3)), "publishing a snapshot at 5");
  t.verify_open("with a snapshot at 5");
  t.run(Do().snapshot(10, 1, long_text()), "publishing a long snapshot at 10");
  t.verify("with a long snapshot");
}

void an_empty_snapshot_is_one(StorageTrial& t) {
  t.append(1, 2, 1);
  t.run(Do().snapshot(2, 1, ""), "publishing a snapshot without bytes");
  t.verify("with an empty snapshot");
}

void a_snapshot_on_an_empty_log(StorageTrial& t) {
  t.run(Do().snapshot(1000, 12, "installed").hard_state(12, std::nullopt).start(1000, 12), "installing a snapshot");
  t.verify("with an installed snapshot");
  t.append(1001, 1003, 12);
  t.verify("when the log grew on");
}

void publish_does_its_batch_too(StorageTrial& t) {
  t.append(1, 10, 1);
  t.run(Do().snapshot(6, 1, "at 6").start(6, 1), "publishing and compacting");
  t.verify("after publishing and compacting");
  t.run(Do().snapshot(9, 4, "at 9").hard_state(4, NodeId{2}).truncate(7).start(9, 4),
        "installing a snapshot that does not match the log");
  t.verify("after installing a snapshot that does not match the log");
  t.append(10, 12, 4);
  t.run(Do().snapshot(11, 4, "at 11").start(10, 4).entries(13, 14, 4), "publishing with entries");
  t.verify("after publishing with entries");
}

void configurations_follow_the_snapshot(StorageTrial& t) {
  t.run(Do().configurations(1, 6, 1), "appending six configurations");
  t.run(Do().snapshot(3, 1, "at 3"), "publishing a snapshot at 3");
  t.reopen("with three configurations after the snapshot");
  t.run(Do().start(2, 1), "removing a part of the entries that the snapshot covers");
  t.reopen("when the log starts before the end of the snapshot");
  t.run(Do().snapshot(4, 1, "at 4").start(4, 1).configurations(7, 7, 1), "publishing, compacting and appending");
  t.reopen("with a newer snapshot and another configuration");
  t.run(Do().truncate(5), "truncating all configurations after the snapshot");
  t.reopen("with the configuration of the snapshot only");
  t.run(Do().configurations(5, 6, 2), "appending two configurations");
  t.run(Do().snapshot(20, 3, "installed").truncate(5).start(20, 3), "installing a snapshot");
  t.reopen("with an installed snapshot");
  t.run(Do().configurations(21, 21, 3), "appending a configuration");
  t.reopen("with a configuration after the installed snapshot");
}

void an_unpublished_snapshot_leaves_nothing(StorageTrial& t) {
  t.append(1, 5, 1);
  t.run(Do().snapshot(2, 1, "kept"), "publishing a snapshot at 2");
  SnapshotData other = sample_snapshot(4, 1, "given up");
  begun(t, other, "given").reset();
  t.verify("when a snapshot was given up half-way");
  auto writer = begun(t, other, other.bytes);
  require_success(writer->finish(other.meta), "finishing a snapshot");
  writer.reset();
  t.verify("when a finished snapshot was given up");
  t.run(Do().snapshot(4, 1, "at last"), "publishing a snapshot at the same index");
  t.verify("when another one was published there");
}

void a_snapshot_open_at_close_leaves_nothing(StorageTrial& t) {
  t.append(1, 5, 1);
  const SnapshotData other = sample_snapshot(4, 1, "cut off");
  auto writer = begun(t, other, other.bytes);
  t.storage->close();
  writer.reset();
  t.reopen("when the storage was closed while a snapshot was being written");
  t.run(Do().snapshot(4, 1, "whole"), "publishing one afterwards");
  t.verify("with that one");
}

/// Passes the remaining bytes of `snapshot` to the writer and publishes it.
void complete(StorageTrial& t, std::unique_ptr<SnapshotWriter> writer, const SnapshotData& snapshot) {
  const std::uint64_t size = writer->size();
  require(size <= snapshot.bytes.size(), "A received snapshot has more bytes than were written.");
  require_success(writer->write(std::string_view(snapshot.bytes).substr(size)), "writing the end of a snapshot");
  require_success(writer->finish(snapshot.meta), "finishing a received snapshot");
  require_success(t.storage->publish(std::move(writer), {}), "publishing a received snapshot");
}

std::unique_ptr<SnapshotWriter> received(StorageTrial& t, const SnapshotData& snapshot) {
  auto writer = t.storage->receive_snapshot(snapshot.meta);
  require_success(writer.error(), "receive_snapshot()");
  return *std::move(writer);
}

void an_interrupted_snapshot_can_continue(StorageTrial& t) {
  t.append(1, 9, 1);
  const std::string text = long_text();
  const SnapshotData snapshot = sample_snapshot(4, 1, text);
  auto writer = received(t, snapshot);
  require(writer->size() == 0, "A new snapshot has bytes already.");
  require_success(writer->write(std::string_view(text).substr(0, 100'000)), "writing a half of a snapshot");
  writer.reset();
  t.verify_open("when a transfer was interrupted");
  writer = received(t, snapshot);
  const std::uint64_t size = writer->size();
  require(size <= 100'000, "A received snapshot has more bytes than were written.");
  require_success(writer->write(std::string_view(text).substr(size, 50'000)), "writing more of a snapshot");
  t.storage->close();
  writer.reset();
  t.reopen("when the storage was closed in the middle of a transfer");
  complete(t, received(t, snapshot), snapshot);
  t.model.apply(Do().snapshot(4, 1, text));
  t.verify("with a snapshot that was received in three parts");
}

void only_the_same_snapshot_continues(StorageTrial& t) {
  t.append(1, 9, 1);
  const SnapshotData first = sample_snapshot(4, 1, "one state of the machine");
  const SnapshotData other = sample_snapshot(4, 1, "another state of the same");
  auto writer = received(t, first);
  require_success(writer->write("one state"), "writing a part of a snapshot");
  writer.reset();
  writer = received(t, other);
  require(writer->size() == 0, "A snapshot continues one with another digest.");
  complete(t, std::move(writer), other);
  t.model.apply(Do().snapshot(4, 1, other.bytes));
  t.verify("when another snapshot was received than the first one");
}

void another_unpublished_snapshot_is_given_up(StorageTrial& t) {
  t.append(1, 5, 1);
  const SnapshotData local = sample_snapshot(3, 1, "local");
  const auto writer = begun(t, local, "loc");
  t.run(Do().snapshot(5, 1, "incoming"), "publishing another snapshot while one is unfinished");
  t.verify_open("when another snapshot was published first");
  t.verify("when another snapshot was published first");
}

void a_stale_snapshot_is_refused(StorageTrial& t) {
  t.append(1, 9, 1);
  t.run(Do().snapshot(5, 1, "at 5"), "publishing a snapshot at 5");
  for (const std::uint64_t index : std::array<std::uint64_t, 2>{5, 4}) {
    const StorageCommand stale =
        Do().snapshot(index, 1, "another").hard_state(99, std::nullopt).truncate(8).entries(8, 8, 99);
    require_error(perform(*t.storage, stale), errc::snapshot_stale,
                  "publishing at " + std::to_string(index) + " when the newest is at 5");
    t.verify_open("after a stale snapshot");
  }
  t.append(10, 10, 1);
  t.run(Do().snapshot(6, 1, "at 6"), "publishing a snapshot at 6");
  t.verify("after stale snapshots");
}

void readers_stay_valid(StorageTrial& t) {
  t.append(1, 9, 1);
  const std::string text = long_text();
  t.run(Do().snapshot(3, 1, text), "publishing a snapshot at 3");
  const auto reader = t.storage->newest_snapshot();
  require_success(reader.error(), "newest_snapshot()");
  const auto require_readable = [&](const std::string& when) {
    std::string some(1000, '?');
    const auto count = (*reader)->read_at(150'000, some);
    require_success(count.error(), "reading an older snapshot " + when);
    require(*count == some.size() && some == text.substr(150'000, 1000), "An older snapshot was altered " + when);
    require((*reader)->meta().last == LogId{{3}, {1}}, "An older snapshot has different metadata " + when);
  };
  t.run(Do().snapshot(6, 1, "newer").start(6, 1), "publishing a snapshot at 6");
  require_readable("when a newer one was published.");
  t.run(Do().snapshot(7, 1, "newest"), "publishing a snapshot at 7");
  require_readable("when two newer ones were published.");
  t.storage->close();
  require_readable("when the storage was closed.");
  t.reopen("while an older snapshot is being read");
  require_readable("when the storage was opened again.");
}

void reading_a_snapshot_at_any_offset(StorageTrial& t) {
  t.append(1, 3, 1);
  const std::string text = long_text();
  t.run(Do().snapshot(3, 1, text), "publishing a snapshot");
  const auto reader = t.storage->newest_snapshot();
  require_success(reader.error(), "newest_snapshot()");
  const std::size_t size = text.size();
  const std::vector<std::pair<std::size_t, std::size_t>> ranges{
      {0, 0},          {0, 1},     {0, size},         {0, size + 10}, {size - 1, 1},
      {size - 1, 100}, {size, 10}, {size + 1000, 10}, {4095, 70'000}};
  for (const auto& [offset, length] : ranges) {
    std::string into(length, '?');
    const std::string call = "read_at(" + std::to_string(offset) + ", " + std::to_string(length) + " bytes)";
    const auto count = (*reader)->read_at(offset, into);
    require_success(count.error(), call);
    const std::string expected = offset < size ? text.substr(offset, length) : "";
    require(*count == expected.size() && into.substr(0, *count) == expected, call + " returns wrong bytes.");
  }
}

std::error_code write_whole(SnapshotWriter& writer, const SnapshotData& snapshot) {
  const std::string_view bytes = snapshot.bytes;
  for (std::size_t done = 0; done < bytes.size(); done += 4000) {
    if (const auto error = writer.write(bytes.substr(done, 4000))) return error;
  }
  return writer.finish(snapshot.meta);
}

std::string read_in_pieces(SnapshotReader& reader, const std::string& text) {
  std::string piece(3000, '?');
  for (std::size_t offset = 0; offset < text.size(); offset += piece.size()) {
    const auto count = reader.read_at(offset, piece);
    if (!count) return "read_at() in parallel with other calls failed: " + count.error().message();
    if (piece.substr(0, *count) != text.substr(offset, piece.size()))
      return "read_at() in parallel with other calls returns wrong bytes.";
  }
  return {};
}

void snapshots_live_beside_writes(StorageTrial& t) {
  t.append(1, 10, 1);
  const std::string text = long_text();
  t.run(Do().snapshot(5, 1, text), "publishing a snapshot at 5");
  auto reader = t.storage->newest_snapshot();
  require_success(reader.error(), "newest_snapshot()");
  const SnapshotData next_one = sample_snapshot(10, 1, text + text);
  auto writer = t.storage->create_snapshot(next_one.meta);
  require_success(writer.error(), "create_snapshot()");

  std::error_code written;
  std::array<std::string, 2> problems;
  {
    const std::jthread writing([&] { written = write_whole(**writer, next_one); });
    const std::jthread first([&] { problems[0] = read_in_pieces(**reader, text); });
    const std::jthread second([&] { problems[1] = read_in_pieces(**reader, text); });
    for (std::uint64_t index = 11; index <= 40; ++index) t.append(index, index, 2);
  }
  require_success(written, "writing a snapshot beside write()");
  require(problems[0].empty() && problems[1].empty(), problems[0] + problems[1]);
  require_success(t.storage->publish(*std::move(writer), {}), "publishing what was written beside write()");
  t.model.apply(Do().snapshot(10, 1, text + text));
  t.verify("after a snapshot was written beside write()");
}

}  // namespace

std::vector<StorageRule> storage_snapshot_rules() {
  return {
      {"a published snapshot becomes the newest one", a_published_snapshot_is_the_newest},
      {"a snapshot may be empty", an_empty_snapshot_is_one},
      {"a snapshot can be published on an empty log", a_snapshot_on_an_empty_log},
      {"publish() also applies its batch", publish_does_its_batch_too},
      {"open() returns the configuration of the snapshot and each later one in the log",
       configurations_follow_the_snapshot},
      {"an unpublished snapshot has no effect", an_unpublished_snapshot_leaves_nothing},
      {"close() discards an unfinished snapshot", a_snapshot_open_at_close_leaves_nothing},
      {"a received snapshot can continue after an interruption", an_interrupted_snapshot_can_continue},
      {"a received snapshot continues only the same one", only_the_same_snapshot_continues},
      {"a new snapshot discards an unpublished one", another_unpublished_snapshot_is_given_up},
      {"publish() refuses a snapshot that is not newer, and changes nothing", a_stale_snapshot_is_refused},
      {"a snapshot reader stays valid after newer snapshots and after close()", readers_stay_valid},
      {"snapshots can be written and read in parallel with write()", snapshots_live_beside_writes},
      {"a snapshot can be read at any offset", reading_a_snapshot_at_any_offset},
  };
}

}  // namespace libraft::testkit
