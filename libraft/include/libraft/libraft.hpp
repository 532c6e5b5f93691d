// libraft: Raft consensus for C++23.
//
// This header includes everything that a service needs to run a node. The storages, the transports and the testkit have
// headers of their own.
#pragma once

#include <libraft/backup.hpp>
#include <libraft/copy_on_write_map.hpp>
#include <libraft/divergence.hpp>
#include <libraft/durable_state.hpp>
#include <libraft/error.hpp>
#include <libraft/feed.hpp>
#include <libraft/format.hpp>
#include <libraft/logger.hpp>
#include <libraft/observer.hpp>
#include <libraft/options.hpp>
#include <libraft/ordered_client.hpp>
#include <libraft/problem.hpp>
#include <libraft/raft_node.hpp>
#include <libraft/result.hpp>
#include <libraft/snapshot_scanner.hpp>
#include <libraft/start_node.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/storage.hpp>
#include <libraft/transport.hpp>
#include <libraft/types.hpp>
#include <libraft/versions.hpp>
