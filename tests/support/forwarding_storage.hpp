// Makes the bases of storages that change a few calls of another one available to the tests.
#pragma once

#include "storage/forwarding_storage.hpp"

namespace libraft::test {

using ForwardingStorage = storage::ForwardingStorage;
using TransparentStorage = storage::TransparentStorage;

}  // namespace libraft::test
