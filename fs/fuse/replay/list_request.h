// The requests that a mount itself sends about lists of changes. Event-loop thread only.
#pragma once

#include <unistd.h>
#include <utility>

#include "common/proto/codec.h"
#include "common/proto/methods.h"
#include "fs/fuse/callers/own_users.h"
#include "fs/fuse/ops/ops.h"

namespace cairn {

template <class Request>
Task<Result<typename Method<Request>::Reply>> ask_as_mount(fuse_ops::Mount* mount, InodeId directory, Request request) {
  User user{.uid = own_users().outside(::geteuid()), .gid = own_groups().outside(::getegid()), .admin = true};
  const Result<std::string> answer =
      co_await mount->file_system.command(directory, std::move(user), Method<Request>::kId, encode(request), 0);
  if (!answer) co_return answer.error();
  co_return decode<typename Method<Request>::Reply>(*answer);
}

}  // namespace cairn
