#define FUSE_USE_VERSION 314

#include "fs/fuse/requests.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <linux/fs.h>
#include <linux/fuse.h>
#include <optional>
#include <string_view>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <utility>

#include "common/namespace/actor.h"
#include "common/namespace/snapshot_inodes.h"
#include "fs/fuse/callers/kernel_jobs.h"
#include "fs/fuse/callers/kernel_origins.h"
#include "fs/fuse/callers/own_users.h"
#include "fs/fuse/operation_name.h"
#include "fs/fuse/tree_ioctl.h"

namespace cairn {

namespace {

constexpr int64_t kNsPerSecond = 1'000'000'000;

Requests& requests_of(fuse_req_t request) {
  return *static_cast<FuseContext*>(fuse_req_userdata(request))->requests;
}

// The ids are valid only for requests that create something: with FUSE_ALLOW_IDMAP, the kernel sends no others
// (Privileges).
Caller caller_of(fuse_req_t request) {
  const fuse_ctx* context = fuse_req_ctx(request);
  return {.uid = context->uid == kUnknownUser ? kUnknownUser : own_users().outside(context->uid),
          .gid = own_groups().outside(context->gid),
          .pid = static_cast<uint32_t>(context->pid),
          .umask = context->umask,
          .request = static_cast<FuseContext*>(fuse_req_userdata(request))->channel->header().unique};
}

// Nanoseconds in 64 bits cover the years 1677 to 2262. As on local disks, times outside become the nearest limit.
FileTime file_time(const timespec& time) {
  FileTime out = 0;
  bool beyond =
      __builtin_mul_overflow(time.tv_sec, kNsPerSecond, &out) || __builtin_add_overflow(out, time.tv_nsec, &out);
  if (!beyond) return out;
  return time.tv_sec < 0 ? INT64_MIN : INT64_MAX;
}

FileSystem::Changes changes_of(const struct stat& attributes, unsigned to_set, bool kill_set_id) {
  FileSystem::Changes changes;
  if (to_set & FUSE_SET_ATTR_MODE) changes.mode = attributes.st_mode & 07777;
  if (to_set & FUSE_SET_ATTR_UID) changes.uid = own_users().outside(attributes.st_uid);
  if (to_set & FUSE_SET_ATTR_GID) changes.gid = own_groups().outside(attributes.st_gid);
  if (to_set & FUSE_SET_ATTR_SIZE) changes.size = static_cast<uint64_t>(attributes.st_size);
  if (to_set & FUSE_SET_ATTR_ATIME_NOW) {
    changes.atime_now = true;
  } else if (to_set & FUSE_SET_ATTR_ATIME) {
    changes.atime = file_time(attributes.st_atim);
  }
  if (to_set & FUSE_SET_ATTR_MTIME_NOW) {
    changes.mtime_now = true;
  } else if (to_set & FUSE_SET_ATTR_MTIME) {
    changes.mtime = file_time(attributes.st_mtim);
  }
  changes.clear_set_id = kill_set_id;
  return changes;
}

bool changes_one_directory(uint32_t opcode) {
  switch (opcode) {
    case FUSE_CREATE:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_SYMLINK:
    case FUSE_LINK:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
      return true;
    default:
      return false;
  }
}

// Answers a request that has arrived before the mount knew its root. Until then the root cannot be opened, except with
// O_PATH, which allows only fstat and fstatfs. All other calls name a path, so the kernel repeats them after ESTALE.
Task<void> answer_with_late_root(fuse_ops::Mount* mount, Reply reply, Task<Result<void>> find_root) {
  const Result<void> found = co_await std::move(find_root);
  const InodeId root = mount->inodes.root().id();
  if (!found) {
    reply.error(found.error().as_errno() == EIO ? EIO : ESTALE);
  } else if (reply.call().opcode == FUSE_GETATTR) {
    co_await fuse_ops::get_attributes(*mount, std::move(reply), root, false);
  } else if (reply.call().opcode == FUSE_STATFS) {
    co_await fuse_ops::stat_fs(*mount, std::move(reply), root);
  } else {
    reply.error(ESTALE);
  }
}

AclKind acl_of(std::string_view name) {
  if (name == kAccessAclXattr) return AclKind::kAccess;
  return name == "system.posix_acl_default" ? AclKind::kDefault : AclKind::kNone;
}

// The error for an attribute name that has no effect here, so that no program relies on it; 0 if the name is supported.
// The kernel checks permissions for each namespace.
int refused_xattr(std::string_view name, bool keeps_acls) {
  if (keeps_acls && acl_of(name) != AclKind::kNone) return 0;
  for (std::string_view prefix : {"user.", "trusted.", "security."}) {
    if (name.starts_with(prefix)) return name.size() > prefix.size() ? 0 : EINVAL;
  }
  return EOPNOTSUPP;
}

// None if the range or the type of the lock is invalid.
std::optional<FileLock> posix_lock(const struct flock& asked, const fuse_file_info& file) {
  FileLock lock{.owner = file.lock_owner, .kind = LockKind::kPosix, .pid = static_cast<uint32_t>(asked.l_pid)};
  if (asked.l_start < 0 || asked.l_len < 0) return std::nullopt;
  lock.start = static_cast<uint64_t>(asked.l_start);
  if (asked.l_len > 0) lock.end = lock.start + static_cast<uint64_t>(asked.l_len) - 1;
  switch (asked.l_type) {
    case F_RDLCK:
      lock.mode = LockMode::kShared;
      return lock;
    case F_WRLCK:
      lock.mode = LockMode::kExclusive;
      return lock;
    case F_UNLCK:
      lock.mode = LockMode::kUnlock;
      return lock;
    default:
      return std::nullopt;
  }
}

}  // namespace

Requests::Requests(World& world, FileSystem& file_system, KernelChannel& channel, KernelInodes& inodes,
                   OpenDirectories& directories, Notifier& notifier, ReadAnswers& read_answers, size_t inodes_max,
                   uint32_t listing_entries_max, Duration request_timeout, std::string root_path)
    : world_(world),
      channel_(channel),
      callers_([&channel](int thread, const char* file) { return channel.about(thread, file); }),
      limit_(inodes, notifier, tasks_, inodes_max),
      answers_(file_system, inodes, limit_),
      privileges_(file_system, channel, inodes, notifier, callers_),
      moves_(world, inodes),
      removers_(world.clock(), callers_),
      activity_(std::make_shared<MountActivity>(
          file_system, inodes, [&channel](int thread, const char* file) { return channel.about(thread, file); }, tasks_,
          std::move(root_path))),
      throttle_(std::make_shared<Throttle>(world.executor(), file_system, inodes, notifier, callers_, tasks_)),
      mount_{.clock = world.clock(),
             .file_system = file_system,
             .channel = channel,
             .inodes = inodes,
             .directories = directories,
             .notifier = notifier,
             .answers = answers_,
             .read_answers = read_answers,
             .privileges = privileges_,
             .callers = callers_,
             .moves = moves_,
             .removers = removers_,
             .activity = *activity_,
             .throttle = *throttle_,
             .tasks = tasks_,
             .listing_entries_max = listing_entries_max,
             .request_timeout = request_timeout,
             .listed_ahead = Condition(world.executor())},
      origins_(std::make_shared<KernelOrigins>(world.clock(), gate_, inodes, *activity_)),
      jobs_(std::make_shared<KernelJobs>(gate_, channel)),
      watch_(
          gate_, callers_, [this](int thread) { return fuse_ops::system_call_of(mount_, thread); }, tasks_),
      requests_(world.metrics().gauge("cairn_fuse_requests_waiting", "requests of the kernel in progress")),
      known_(world.metrics().gauge("cairn_fuse_inodes_known", "inodes that the kernel may refer to")),
      tasks_(world.executor(), world.clock()) {
  file_system.set_activity(activity_);
  file_system.set_rate_listener(throttle_);
  file_system.set_origin_source(origins_);
  file_system.set_job_source(jobs_);
  gate_.when_given_up([&file_system](RequestId request) { file_system.abandon(request); });
  gate_.when_ended_late([&file_system](RequestId request) { (void)file_system.answering(request); });
  watch_.watch_all(file_system);
}

void Requests::collect() {
  requests_.set(static_cast<double>(gate_.requests()));
  known_.set(static_cast<double>(mount_.inodes.known()));
}

void Requests::tell_removers(const fuse_in_header& head) {
  switch (head.opcode) {
    case FUSE_CREATE:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_FSYNC:
      return removers_.changes_file(head.pid);
    case FUSE_OPENDIR:
      return removers_.opens_directory(head.pid);
    case FUSE_SETLK:
    case FUSE_SETLKW: {
      const KernelInode* file = mount_.inodes.find(InodeId(head.nodeid));
      const bool exclusive = file && channel_.argument<fuse_lk_in>().lk.type == F_WRLCK;
      return removers_.locks(head.pid, exclusive ? file->parent() : InodeId());
    }
    default:
      return;
  }
}

Reply Requests::reply_to(fuse_req* request, const char* name, uint64_t bytes) {
  const fuse_in_header& head = channel_.header();
  Histogram*& seconds = seconds_[std::min<size_t>(head.opcode, seconds_.size() - 1)];
  if (!seconds) {
    seconds = &world_.metrics().histogram("cairn_fuse_request_seconds", "time from reading a request to its reply",
                                          latency_bounds_seconds(), {{"op", operation_name(head.opcode)}});
  }
  const int caller = static_cast<int>(head.pid);
  const bool renames = head.opcode == FUSE_RENAME || head.opcode == FUSE_RENAME2;
  const bool changes_names = renames || changes_one_directory(head.opcode);
  const InodeId directory(head.nodeid);
  if (mount_.file_system.has_trash()) tell_removers(head);
  moves_.request_comes(caller);
  if (head.opcode != FUSE_LOOKUP) mount_.races.other_request(caller);
  if (changes_names)
    moves_.change_begins(caller, directory, renames ? InodeId(channel_.argument<fuse_rename_in>().newdir) : directory);
  return Reply({.request = request,
                .number = head.unique,
                .caller = caller,
                .uid = head.uid,
                .seconds = seconds,
                .bytes = bytes,
                .moves = changes_names ? &moves_ : nullptr,
                .activity = activity_.get(),
                .call = {.opcode = head.opcode, .thread = head.pid, .inode = InodeId(head.nodeid), .name = name},
                .may_change = channel_.may_change()},
               gate_, world_.clock());
}

void Requests::start(Task<void> operation) {
  const fuse_in_header& head = channel_.header();
  const uint64_t linked = head.opcode == FUSE_LINK ? channel_.argument<fuse_link_in>().oldnodeid : 0;
  if (std::max(head.nodeid, linked) >= kFirstStandIn) {
    gate_.newest().error(ESTALE);
    return;
  }
  const bool is_on_path = head.opcode == FUSE_LOOKUP || head.opcode == FUSE_GETATTR;
  if (find_root_) operation = answer_with_late_root(&mount_, std::move(gate_.newest()), find_root_());
  if (held_ && !is_on_path) {
    held_->push_back(std::move(operation));
  } else if (find_root_) {
    tasks_.spawn(fuse_ops::with_masters(mount_, head.unique, std::move(operation)));
  } else {
    tasks_.spawn(fuse_ops::after_outage(mount_, gate_.newest(), std::move(operation)));
  }
  gate_.keep_name();
}

void Requests::hold_until_taken_over(std::function<void()> after) {
  held_.emplace();
  tasks_.spawn(release_held(std::move(after)));
}

Task<void> Requests::release_held(std::function<void()> after) {
  (void)co_await tasks_.sleep_for(Duration::zero());  // the inherited requests come first
  co_await mount_.file_system.wait_taken_over();
  std::vector<Task<void>> operations = std::move(held_.value());
  held_.reset();
  if (tasks_.stop_requested()) co_return;
  for (Task<void>& operation : operations)
    tasks_.spawn(std::move(operation));
  after();
}

// ---------------------------------------------------------------- the callbacks for libfuse

void Requests::handle_names(fuse_lowlevel_ops& ops) {
  ops.lookup = [](fuse_req_t request, fuse_ino_t parent, const char* name) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::lookup(own.mount_, own.reply_to(request, name), InodeId(parent), name));
  };
  ops.forget = [](fuse_req_t request, fuse_ino_t inode, uint64_t count) {
    requests_of(request).answers_.take_back(InodeId(inode), count);
    fuse_reply_none(request);
  };
  ops.forget_multi = [](fuse_req_t request, size_t count, fuse_forget_data* forgets) {
    for (size_t i = 0; i < count; ++i)
      requests_of(request).answers_.take_back(InodeId(forgets[i].ino), forgets[i].nlookup);
    fuse_reply_none(request);
  };
  ops.mknod = [](fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, dev_t rdev) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::make_node(own.mount_, own.reply_to(request, name), InodeId(parent), name, mode,
                                  static_cast<uint32_t>(rdev), caller_of(request)));
  };
  ops.mkdir = [](fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::make_directory(own.mount_, own.reply_to(request, name), InodeId(parent), name, mode,
                                       caller_of(request)));
  };
  ops.symlink = [](fuse_req_t request, const char* target, fuse_ino_t parent, const char* name) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::make_symlink(own.mount_, own.reply_to(request, name), InodeId(parent), name, target,
                                     caller_of(request)));
  };
  ops.link = [](fuse_req_t request, fuse_ino_t inode, fuse_ino_t new_parent, const char* new_name) {
    Requests& own = requests_of(request);
    own.start(
        fuse_ops::link(own.mount_, own.reply_to(request, new_name), InodeId(inode), InodeId(new_parent), new_name));
  };
  ops.unlink = [](fuse_req_t request, fuse_ino_t parent, const char* name) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::unlink(own.mount_, own.reply_to(request, name), InodeId(parent), name, caller_of(request)));
  };
  ops.rmdir = [](fuse_req_t request, fuse_ino_t parent, const char* name) {
    Requests& own = requests_of(request);
    own.start(
        fuse_ops::remove_directory(own.mount_, own.reply_to(request, name), InodeId(parent), name, caller_of(request)));
  };
  ops.rename = [](fuse_req_t request, fuse_ino_t parent, const char* name, fuse_ino_t new_parent, const char* new_name,
                  unsigned flags) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::rename(own.mount_, own.reply_to(request, name), InodeId(parent), name, InodeId(new_parent),
                               new_name, flags, caller_of(request)));
  };
  ops.readlink = [](fuse_req_t request, fuse_ino_t inode) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::read_link(own.mount_, own.reply_to(request), InodeId(inode)));
  };
}

void Requests::handle_directories(fuse_lowlevel_ops& ops) {
  ops.opendir = [](fuse_req_t request, fuse_ino_t directory, fuse_file_info*) {
    Requests& own = requests_of(request);
    fuse_ops::open_directory(own.mount_, own.reply_to(request), InodeId(directory));
  };
  ops.readdir = [](fuse_req_t request, fuse_ino_t directory, size_t size, off_t offset, fuse_file_info* file) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::read_directory(own.mount_, own.reply_to(request), InodeId(directory), file->fh,
                                       static_cast<uint64_t>(offset), size, false));
  };
  ops.readdirplus = [](fuse_req_t request, fuse_ino_t directory, size_t size, off_t offset, fuse_file_info* file) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::read_directory(own.mount_, own.reply_to(request), InodeId(directory), file->fh,
                                       static_cast<uint64_t>(offset), size, true));
  };
  ops.releasedir = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file) {
    Requests& own = requests_of(request);
    fuse_ops::release_directory(own.mount_, own.reply_to(request), file->fh);
  };
  ops.fsyncdir = [](fuse_req_t request, fuse_ino_t directory, int, fuse_file_info*) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::fsync_directory(own.mount_, own.reply_to(request), InodeId(directory)));
  };
}

void Requests::handle_attributes(fuse_lowlevel_ops& ops) {
  ops.getattr = [](fuse_req_t request, fuse_ino_t inode, fuse_file_info* file) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::get_attributes(own.mount_, own.reply_to(request), InodeId(inode), file != nullptr));
  };
  ops.setattr = [](fuse_req_t request, fuse_ino_t inode, struct stat* attributes, int to_set, fuse_file_info* file) {
    Requests& own = requests_of(request);
    bool kill = (own.channel_.argument<fuse_setattr_in>().valid & FATTR_KILL_SUIDGID) != 0;  // libfuse 3.14 omits it
    FileSystem::Changes changes = changes_of(*attributes, static_cast<unsigned>(to_set), kill);
    if (file && changes.size) changes.handle = file->fh;
    own.start(fuse_ops::set_attributes(own.mount_, own.reply_to(request), InodeId(inode), changes, caller_of(request)));
  };
  ops.statfs = [](fuse_req_t request, fuse_ino_t inode) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::stat_fs(own.mount_, own.reply_to(request),
                                inode == 0 ? own.mount_.inodes.root().id() : InodeId(inode)));
  };
}

void Requests::handle_xattrs(fuse_lowlevel_ops& ops) {
  ops.getxattr = [](fuse_req_t request, fuse_ino_t inode, const char* name, size_t size) {
    Requests& own = requests_of(request);
    Reply reply = own.reply_to(request);
    if (std::string_view(name) == kInodeXattr) {
      fuse_ops::get_inode_number(std::move(reply), InodeId(inode), size);
    } else if (std::string_view(name) == kUnknownCallerXattr) {
      fuse_ops::get_unknown_caller(own.mount_, std::move(reply), caller_of(request), size);
    } else if (std::string_view(name) == kHardXattr && own.mount_.file_system.is_hard()) {
      size == 0 ? reply.xattr_size(0) : reply.bytes({});
    } else if (own.mount_.proofs.accept_admin(name, caller_of(request))) {
      reply.error(kProofAccepted);
    } else if (int refused = refused_xattr(name, own.channel_.keeps_acls()); refused != 0) {
      reply.error(refused);
    } else {
      own.start(fuse_ops::get_xattr(own.mount_, std::move(reply), InodeId(inode), name, size));
    }
  };
  ops.listxattr = [](fuse_req_t request, fuse_ino_t inode, size_t size) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::list_xattr(own.mount_, own.reply_to(request), InodeId(inode), size, caller_of(request)));
  };
  ops.setxattr = [](fuse_req_t request, fuse_ino_t inode, const char* name, const char* value, size_t size, int flags) {
    Requests& own = requests_of(request);
    Reply reply = own.reply_to(request);
    if (own.mount_.proofs.accept_writable(name, caller_of(request), InodeId(inode))) {
      reply.error(kProofAccepted);
      return;
    }
    if (int refused = refused_xattr(name, own.channel_.keeps_acls()); refused != 0) {
      reply.error(refused);
      return;
    }
    if (AclKind acl = acl_of(name); acl != AclKind::kNone) {
      bool clear_set_gid = (own.channel_.setxattr_flags() & FUSE_SETXATTR_ACL_KILL_SGID) != 0;
      own.start(fuse_ops::set_acl(own.mount_, std::move(reply), InodeId(inode), acl, std::string(value, size),
                                  clear_set_gid, caller_of(request)));
      return;
    }
    own.start(fuse_ops::set_xattr(own.mount_, std::move(reply), InodeId(inode), name, std::string(value, size),
                                  (flags & XATTR_CREATE) != 0, (flags & XATTR_REPLACE) != 0));
  };
  ops.removexattr = [](fuse_req_t request, fuse_ino_t inode, const char* name) {
    Requests& own = requests_of(request);
    Reply reply = own.reply_to(request);
    if (int refused = refused_xattr(name, own.channel_.keeps_acls()); refused != 0) {
      reply.error(refused);
    } else {
      own.start(fuse_ops::remove_xattr(own.mount_, std::move(reply), InodeId(inode), name, caller_of(request)));
    }
  };
}

void Requests::handle_ioctls(fuse_lowlevel_ops& ops) {
  ops.ioctl = [](fuse_req_t request, fuse_ino_t inode, unsigned int command, void*, fuse_file_info* file, unsigned how,
                 const void* in, size_t in_bytes, size_t out_bytes) {
    Requests& own = requests_of(request);
    Reply reply = own.reply_to(request);
    uint32_t flags = 0;
    WarmIoctl warm;
    const bool extended = command == FS_IOC_FSGETXATTR && out_bytes >= sizeof(fsxattr);
    if (extended || (command == FS_IOC_GETFLAGS && out_bytes >= sizeof flags)) {
      own.start(fuse_ops::get_flags(own.mount_, std::move(reply), InodeId(inode), extended));
    } else if (command == FS_IOC_SETFLAGS && in_bytes >= sizeof flags) {
      std::memcpy(&flags, in, sizeof flags);
      own.start(fuse_ops::set_flags(own.mount_, std::move(reply), InodeId(inode), flags, caller_of(request)));
    } else if (command == kWarmIoctl && (how & FUSE_IOCTL_DIR) == 0 && std::min(in_bytes, out_bytes) >= sizeof warm) {
      std::memcpy(&warm, in, sizeof warm);
      own.start(fuse_ops::warm(own.mount_, std::move(reply), InodeId(inode), file->fh, warm));
    } else if (command == kWasSharedIoctl && own.mount_.inodes.get(InodeId(inode))->copy_was_shared()) {
      reply.ioctl(nullptr, 0);
    } else if (command == kSyncTreeIoctl) {
      own.start(fuse_ops::sync_tree(own.mount_, std::move(reply), InodeId(inode)));
    } else if (command == kTreeIoctl && std::min(in_bytes, out_bytes) >= sizeof(TreeIoctl)) {
      own.start(fuse_ops::command(own.mount_, std::move(reply), InodeId(inode), caller_of(request),
                                  std::string(static_cast<const char*>(in), sizeof(TreeIoctl))));
    } else {
      reply.error(ENOTTY);
    }
  };
}

void Requests::handle_files(fuse_lowlevel_ops& ops) {
  ops.create = [](fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* file) {
    Requests& own = requests_of(request);
    std::string_view made = name;
    if (made == "/") made = {};  // TMPFILE (kernel_channel.cc)
    bool kill = (own.channel_.argument<fuse_create_in>().open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
    own.start(fuse_ops::create(own.mount_, own.reply_to(request, made.empty() ? nullptr : name), InodeId(parent),
                               std::string(made), {.mode = mode & 07777, .flags = file->flags, .kill_set_id = kill},
                               caller_of(request)));
  };
  ops.open = [](fuse_req_t request, fuse_ino_t inode, fuse_file_info* file) {
    Requests& own = requests_of(request);
    bool kill = (own.channel_.argument<fuse_open_in>().open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
    own.start(fuse_ops::open(own.mount_, own.reply_to(request), InodeId(inode), file->flags, kill, caller_of(request)));
  };
  ops.read = [](fuse_req_t request, fuse_ino_t inode, size_t size, off_t offset, fuse_file_info* file) {
    Requests& own = requests_of(request);
    // The kernel names a lock owner only for direct reads, not when it fills a page, even for a mapping of a direct
    // handle.
    bool direct = (own.channel_.argument<fuse_read_in>().read_flags & FUSE_READ_LOCKOWNER) != 0;
    own.start(fuse_ops::read(own.mount_, own.reply_to(request), InodeId(inode), file->fh, static_cast<uint64_t>(offset),
                             static_cast<uint32_t>(size), direct));
  };
  // The channel has the data; libfuse passes none (kernel_channel.h).
  ops.write = [](fuse_req_t request, fuse_ino_t inode, const char*, size_t, off_t offset, fuse_file_info* file) {
    Requests& own = requests_of(request);
    const uint32_t flags = own.channel_.argument<fuse_write_in>().write_flags;
    fuse_ops::WriteHow how{.kill_set_id = (flags & FUSE_WRITE_KILL_SUIDGID) != 0, .caller = caller_of(request)};
    if ((flags & FUSE_WRITE_CACHE) != 0) {
      how.way = PageTraffic::WriteWay::kMapped;
    } else if ((flags & FUSE_WRITE_LOCKOWNER) != 0) {  // as for a READ
      how.way = PageTraffic::WriteWay::kDirect;
    }
    // A dirty page of a mapping has a fixed position, whatever the flags of the handle that the kernel chose for it.
    how.append = (file->flags & O_APPEND) != 0 && how.way != PageTraffic::WriteWay::kMapped;
    // After a write through its pages, the kernel sends an FSYNC if the file is open with O_SYNC. For a direct handle
    // it sends none.
    if (how.way == PageTraffic::WriteWay::kDirect) how.sync = file->flags & O_SYNC;
    if (how.append && (file->flags & O_DSYNC) != 0) own.mount_.synced_appenders.insert(file->fh);
    how.o_direct = (file->flags & O_DIRECT) != 0 && how.way == PageTraffic::WriteWay::kDirect;
    how.is_inherited = own.channel_.is_inherited();
    Buffer data = own.channel_.take_written();
    Reply reply = own.reply_to(request, nullptr, data.memory_bytes());
    own.start(fuse_ops::write(own.mount_, std::move(reply), InodeId(inode), file->fh, static_cast<uint64_t>(offset),
                              std::move(data), how));
  };
  ops.fallocate = [](fuse_req_t request, fuse_ino_t inode, int mode, off_t offset, off_t length, fuse_file_info* file) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::change_range(own.mount_, own.reply_to(request), InodeId(inode), file->fh, mode,
                                     static_cast<uint64_t>(offset), static_cast<uint64_t>(length), caller_of(request)));
  };
  ops.copy_file_range = [](fuse_req_t request, fuse_ino_t, off_t from_offset, fuse_file_info* from, fuse_ino_t to,
                           off_t to_offset, fuse_file_info* to_file, size_t length, int) {
    Requests& own = requests_of(request);
    fuse_ops::Copy copy{.from_handle = from->fh,
                        .from_offset = static_cast<uint64_t>(from_offset),
                        .to = InodeId(to),
                        .to_handle = to_file->fh,
                        .range = {static_cast<uint64_t>(to_offset), static_cast<uint64_t>(to_offset) + length}};
    own.start(fuse_ops::copy_range(own.mount_, own.reply_to(request), copy, caller_of(request)));
  };
  ops.lseek = [](fuse_req_t request, fuse_ino_t, off_t offset, int whence, fuse_file_info* file) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::seek(own.mount_, own.reply_to(request), file->fh, static_cast<uint64_t>(offset),
                             whence == SEEK_DATA));
  };
  ops.flush = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::flush(own.mount_, own.reply_to(request), file->fh, file->lock_owner));
  };
  ops.fsync = [](fuse_req_t request, fuse_ino_t, int data_only, fuse_file_info* file) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::fsync(own.mount_, own.reply_to(request), file->fh, data_only != 0));
  };
  ops.release = [](fuse_req_t request, fuse_ino_t inode, fuse_file_info* file) {
    Requests& own = requests_of(request);
    own.start(fuse_ops::release(own.mount_, own.reply_to(request), InodeId(inode), file->fh, file->flags));
  };
}

void Requests::handle_locks(fuse_lowlevel_ops& ops) {
  ops.getlk = [](fuse_req_t request, fuse_ino_t inode, fuse_file_info* file, struct flock* asked) {
    Requests& own = requests_of(request);
    Reply reply = own.reply_to(request);
    if (std::optional<FileLock> lock = posix_lock(*asked, *file)) {
      own.start(fuse_ops::test_lock(own.mount_, std::move(reply), InodeId(inode), file->fh, *lock));
    } else {
      reply.error(EINVAL);
    }
  };
  ops.setlk = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file, struct flock* asked, int sleep) {
    Requests& own = requests_of(request);
    Reply reply = own.reply_to(request);
    if (std::optional<FileLock> lock = posix_lock(*asked, *file)) {
      own.start(fuse_ops::set_lock(own.mount_, std::move(reply), file->fh, *lock, sleep != 0));
    } else {
      reply.error(EINVAL);
    }
  };
  ops.flock = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file, int operation) {
    Requests& own = requests_of(request);
    FileLock lock{.owner = file->lock_owner, .kind = LockKind::kFlock, .mode = LockMode::kUnlock};
    if ((operation & LOCK_SH) != 0) lock.mode = LockMode::kShared;
    if ((operation & LOCK_EX) != 0) lock.mode = LockMode::kExclusive;
    lock.pid = static_cast<uint32_t>(fuse_req_ctx(request)->pid);
    own.start(fuse_ops::set_lock(own.mount_, own.reply_to(request), file->fh, lock, (operation & LOCK_NB) == 0));
  };
}

// libfuse answers ENOSYS to the requests that have no callback, and the kernel stops sending them: access (because of
// default_permissions), poll, bmap.
fuse_lowlevel_ops Requests::callbacks() {
  fuse_lowlevel_ops ops{};
  ops.init = [](void* context, fuse_conn_info* connection) {
    static_cast<FuseContext*>(context)->channel->agree(*connection);
  };
  handle_names(ops);
  handle_directories(ops);
  handle_attributes(ops);
  handle_xattrs(ops);
  handle_ioctls(ops);
  handle_files(ops);
  handle_locks(ops);
  return ops;
}

}  // namespace cairn
