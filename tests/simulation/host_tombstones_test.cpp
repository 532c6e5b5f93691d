// What a host keeps of the replicas that it removes.
#include "host/data/tombstones.hpp"
#include "host_scene.hpp"
#include "protocol/metadata.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

namespace libraft::testkit::placed {

TEST_CASE("a new replica begins in the term of the removed one and has no vote in it") {
  const bool is_set_aside = GENERATE(false, true);
  Scene scene(3);
  SimulatedHost& host = scene.victim();
  scene.fleet.site.ledger.expect_deletion(kCutGroup);  // of a voter, by hand
  scene.faults.split({host.id()}, kLongOutage);
  scene.fleet.run_for(1s);
  const Status before = host.status(kCutGroup);
  const auto complete = [&](task::Task<Expected<>> task) {
    host.call(std::move(task), [](const Expected<>& done) { CHECK(done.has_value()); });
    REQUIRE(scene.fleet.run_until([&host] { return !host.is_busy(); }, kPatience));
  };
  std::vector<placement::Removal> removals{
      {kCutGroup, {placement::Fate::set_aside, "a test wants it"}, before.identity.incarnation}};
  hosting::Removals& of_host = host.cluster()->removals();
  complete(is_set_aside ? of_host.remove_placed(removals) : of_host.remove({kCutGroup}));
  host.crash();
  host.start();
  REQUIRE(scene.fleet.run_until([&host] { return host.local() != nullptr; }, kPatience));
  CHECK(host.local()->records.tombstone_of(kCutGroup) ==
        core::Tombstone{before.term, before.log_last, before.configuration.founder});

  complete(host.local()->create({kCutGroup}, {}));
  CHECK(host.status(kCutGroup).log_last == LogId{});
  CHECK(host.status(kCutGroup).term == before.term);
  CHECK(host.status(kCutGroup).voted_for == host.id());
}

TEST_CASE("the tombstone of a fork or a torn write demands an entry of the next term") {
  const bool is_forked = GENERATE(false, true);
  Scene scene(3);
  hosting::ReplicaStore& store = scene.victim().local()->store;
  const std::vector<GroupId> groups{{2}};
  const std::unique_ptr<Storage> storage = store.storage(groups.front());
  Identity identity = scene.victim().status(kCutGroup).identity;
  identity.group = groups.front();
  WriteBatch batch;
  batch.hard_state = {Term{3}, {}};
  protocol::Metadata metadata;
  metadata.suspects_loss = !is_forked;
  REQUIRE(storage->open());
  REQUIRE_FALSE(storage->format(identity, {}));
  REQUIRE(storage->open());
  REQUIRE_FALSE(storage->write(batch));
  REQUIRE_FALSE(storage->write_memo(protocol::encode_metadata(metadata)));

  using Log = hosting::Tombstones::Log;
  FaultFileSystem files;
  hosting::Tombstones tombstones;
  REQUIRE_FALSE(files.create_directories("/founded"));
  REQUIRE_FALSE(tombstones.open(files, "/founded"));
  REQUIRE(tombstones.add_for(*store.logs(), groups, is_forked ? Log::forked : Log::plain).has_value());
  CHECK(tombstones.find(groups.front()) == core::Tombstone{Term{4}, {LogIndex{}, Term{4}}});
}

TEST_CASE("a move back to a host causes no election") {
  Scene scene(4);
  const NodeId spare = *std::find_if(scene.fleet.started.begin(), scene.fleet.started.end(),
                                     [&scene](NodeId id) { return !placement::contains(scene.voters, id); });
  const bool does_first_lead = scene.victim().status(kCutGroup).role == Role::leader;
  SimulatedHost& follower = scene.fleet.host(scene.voters.at(does_first_lead ? 1 : 0));
  const Term term = follower.status(kCutGroup).term;
  REQUIRE(scene.calls.complete(placement::Move{kCutGroup, follower.id(), spare}));
  REQUIRE(scene.fleet.run_until([&] { return follower.local()->store.replicas_of(kCutGroup).empty(); }, kPatience));
  REQUIRE(scene.calls.complete(placement::Move{kCutGroup, spare, follower.id()}));
  CHECK(follower.status(kCutGroup).term == term);
}

TEST_CASE("a group has one tombstone, which falls only for another history") {
  FaultFileSystem files;
  const auto after_adding = [&files](const core::Tombstone& added) {
    hosting::Tombstones writer;
    REQUIRE_FALSE(writer.open(files, "/founded"));
    REQUIRE_FALSE(writer.add(std::vector<hosting::Tombstones::OfGroup>{{kCutGroup, added}}));
    files.crash(0);
    hosting::Tombstones reader;
    REQUIRE_FALSE(reader.open(files, "/founded"));
    return reader.find(kCutGroup);
  };
  const core::Tombstone first{{3}, {{40}, {2}}, {7}};
  CHECK(after_adding(first) == first);
  CHECK(after_adding({{4}, {}, {}}) == core::Tombstone{{4}, first.last, first.founder});
  CHECK(files.paths() == std::vector<std::string>{"/founded/1.4.40.2.7.tombstone"});

  for (const char* const other : {"1", "1.9.9", "1.9.9.9.9.tombstone~"})
    files.put(std::string("/founded/") + other, "");
  const core::Tombstone restored{{1}, {{5}, {1}}, {8}};
  CHECK(after_adding(restored) == restored);
}

}  // namespace libraft::testkit::placed
