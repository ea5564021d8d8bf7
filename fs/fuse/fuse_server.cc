#define FUSE_USE_VERSION 314

#include "fs/fuse/fuse_server.h"

#include <algorithm>
#include <cstdarg>
#include <cstdio>
#include <fcntl.h>
#include <fuse_log.h>
#include <fuse_lowlevel.h>
#include <linux/fuse.h>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/backoff.h"
#include "common/runtime/owned_file.h"
#include "fs/fuse/read_answers.h"
#include "fs/fuse/replay/event_replay.h"
#include "fs/fuse/request_reader.h"
#include "fs/fuse/requests.h"

namespace cairn {

namespace {

// How many requests to accept before the loop handles other events, such as replies from the servers.
constexpr int kRequestsPerPass = 64;

// A notification may block behind a request that holds the inode's pages. The longest of these is a WRITE. It needs up
// to this many operations of the file system (read the attributes, change them, list extended attributes, write the
// data, fsync), each with its own deadline.
constexpr int kStepsMax = 5;
constexpr Duration kGiveUpSlack = std::chrono::seconds(30);

[[gnu::format(printf, 2, 0)]] void log_of_libfuse(fuse_log_level level, const char* format, va_list arguments) {
  char line[512];
  std::vsnprintf(line, sizeof line, format, arguments);
  std::string_view text = line;
  while (text.ends_with('\n'))
    text.remove_suffix(1);
  log_at(level <= FUSE_LOG_ERR ? LogLevel::kError : LogLevel::kInfo, "fuse.libfuse", "message={}", quoted(text));
}

// Returns the first lines that this process and its children print on standard error during `work`. Uses a pipe,
// because AppArmor does not let a confined child inherit an arbitrary file.
std::string capture_standard_error(const std::function<void()>& work) {
  const OwnedFile original(::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0));
  int ends[2] = {-1, -1};
  const bool captures = original && ::pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0;
  const OwnedFile reader(ends[0]), writer(ends[1]);
  if (captures) ::dup2(writer.fd(), STDERR_FILENO);
  work();
  if (!captures) return {};
  ::dup2(original.fd(), STDERR_FILENO);
  char text[4096];
  const ssize_t length = ::read(reader.fd(), text, sizeof text);
  return {text, length > 0 ? static_cast<size_t>(length) : 0};
}

// fuse_session_unmount() frees libfuse's copy of the mountpoint. It affects the mount itself only while the connection
// is alive, which is the case if mounting failed halfway.
void end_session(fuse_session* session) {
  fuse_session_unmount(session);
  fuse_session_destroy(session);
}

}  // namespace

FuseServer::FuseServer(World& world, FileSystem& file_system, const Options& options, std::function<void()> give_up)
    : clock_(world.clock()),
      file_system_(file_system),
      read_only_(options.read_only),
      max_background_(options.max_background),
      memory_(options.memory),
      kept_(*memory_, [&file_system](uint64_t request) { return file_system.answering(request); }),
      channel_(kept_, options.features, options.root, options.max_background),
      read_answers_(std::make_unique<ReadAnswers>(world, kept_, options.threads, options.thread_bytes_min)),
      session_(nullptr, end_session),
      reader_(std::make_unique<RequestReader>(world, kept_, options.large_write_bytes, options.on_reader_start)),
      inodes_(world.clock(), options.conflict_time, options.root, options.pages),
      notifier_(world, channel_, inodes_, std::move(give_up),
                {.give_up_after = kStepsMax * options.request_timeout + kGiveUpSlack,
                 .waits_for_servers = [&file_system] { return file_system.waits_for_servers(); },
                 .awaits_handover = [&file_system](InodeId inode) { return file_system.awaits_handover(inode); },
                 .tell_blocked =
                     [this](bool is_blocked) {
                       if (requests_) requests_->gate().force_open(is_blocked);
                     }}),
      requests_(std::make_unique<Requests>(world, file_system, channel_, inodes_, directories_, notifier_,
                                           *read_answers_, options.inodes_max, options.listing_entries_max,
                                           options.request_timeout, options.root_path)) {
  context_ = {.channel = &channel_, .requests = requests_.get()};
  inodes_.keep_in(*memory_);
  directories_.keep_in(*memory_, inodes_);
  file_system.set_kernel_caches(&notifier_);
  if (options.replayer == nullptr) return;
  memory_->note_replayer();
  replay_ = std::make_unique<EventReplay>(world, requests_->mount(), channel_, *memory_, *options.replayer,
                                          options.inotify, options.root_path);
}

FuseServer::~FuseServer() = default;

Result<void> FuseServer::open(std::vector<std::string> arguments) {
  fuse_set_log_func(log_of_libfuse);
  std::vector<char*> pointers;
  for (std::string& argument : arguments)
    pointers.push_back(argument.data());
  fuse_args args = FUSE_ARGS_INIT(static_cast<int>(pointers.size()), pointers.data());
  const fuse_lowlevel_ops callbacks = Requests::callbacks();
  session_.reset(fuse_session_new(&args, &callbacks, sizeof callbacks, &context_));
  fuse_opt_free_args(&args);
  if (!session_) return Error(ErrorCode::kInvalid, "libfuse does not accept the options \"" + arguments.back() + "\"");
  return {};
}

// The system's reason for a refusal exists only as text, which libfuse logs, or fusermount3 prints on standard error.
Result<void> FuseServer::mount(const std::string& mountpoint, bool captures_messages) {
  bool mounted = false;
  auto call_libfuse = [&] { mounted = fuse_session_mount(session_.get(), mountpoint.c_str()) == 0; };
  std::string printed;
  if (captures_messages) {
    fuse_set_log_func(nullptr);  // selects standard error
    printed = capture_standard_error(call_libfuse);
    fuse_set_log_func(log_of_libfuse);
  } else {
    call_libfuse();
  }
  while (printed.ends_with('\n'))
    printed.pop_back();
  std::ranges::replace(printed, '\n', ' ');
  if (!mounted) {
    const std::string reason = printed.empty() ? "" : " (" + printed + ")";
    return Error(ErrorCode::kIo, "mounting on " + mountpoint + " failed" + reason +
                                     ": a container needs the capability SYS_ADMIN, and AppArmor or SELinux must allow "
                                     "this mountpoint (see dmesg)");
  }
  if (!printed.empty()) log_info("fuse.libfuse", "message={}", quoted(printed));
  return {};
}

int FuseServer::device() const {
  return fuse_session_fd(session_.get());
}

Result<void> FuseServer::attach(KernelDevice& device, int fd) {
  device_ = &device;
  read_answers_->attach(device);
  return channel_.attach(session_.get(), fd, device);
}

Result<void> FuseServer::take_over(KeptRequests::Blame blame) {
  std::vector<StateMemory::Found<KeptInit>> init = memory_->take<KeptInit>();
  if (init.empty()) return Error(ErrorCode::kCorrupt, "the state of the previous process is damaged");
  init_ = std::move(init.front().record);
  channel_.receive_init(init.front().tail);
  process();
  features_agreed();
  kept_.inherit(*device_, blame);
  requests_->gate().taken_over(clock_.now());
  const bool must_wait = file_system_.is_taking_over();
  if (must_wait) requests_->hold_until_taken_over([this] { end_takeover(); });
  // Before any recall: the notifier must know which requests hold pages and directories.
  while (channel_.receive_inherited())
    process();
  if (!must_wait) end_takeover();
  return {};
}

void FuseServer::end_takeover() {
  notifier_.forget_inherited([this](InodeId inode) { return file_system_.has_lease(inode); });
  file_system_.kernel_is_served();
  if (replay_) replay_->begin(/*has_taken_over=*/true);
  requests_->mount().root.start();
}

void FuseServer::features_agreed() {
  agreed_ = true;
  if (channel_.expires_names()) inodes_.allow_long_names(read_only_);
}

void FuseServer::set_root_finder(FindRoot find_root) {
  requests_->set_root_finder(std::move(find_root));
}

void FuseServer::set_root(InodeId root) {
  requests_->set_root_finder({});
  channel_.set_root(root);
  inodes_.set_root(root);
}

void FuseServer::process() {
  if (channel_.header().opcode == FUSE_INTERRUPT)
    return requests_->gate().interrupted(channel_.argument<fuse_interrupt_in>().unique);
  if (channel_.header().opcode == FUSE_DESTROY && before_unmount_)
    return requests_->mount().tasks.spawn(answer_destroy(channel_.header().unique));
  if (replay_ && replay_->takes_request()) return;
  fuse_buf buffer{};
  buffer.mem = channel_.message();
  buffer.size = channel_.message_bytes();
  fuse_session_process_buf(session_.get(), &buffer);
}

Result<FuseServer::Served> FuseServer::serve() {
  for (int i = 0; i < kRequestsPerPass; ++i) {
    if (requests_->gate().full() && !reader_->has_begun()) return Served::kFull;
    const std::optional<ssize_t> got = reader_->receive(*device_);
    if (!got) return Served::kReading;
    Result<KernelChannel::Received> received = channel_.accept(*got);
    if (!received) return received.error();
    if (*received == KernelChannel::Received::kNothing) {
      ++emptied_;
      return Served::kAll;
    }
    if (*received == KernelChannel::Received::kEnded) return Served::kEnded;
    process();
    if (!agreed_ && channel_.initialised()) {
      notifier_.begin();
      memory_->put(init_, KeptInit{}, channel_.agreed_init());
      memory_->commit();
      features_agreed();
      if (replay_) replay_->begin(/*has_taken_over=*/false);
      requests_->mount().root.start();
    }
  }
  return Served::kSome;
}

void FuseServer::before_changes_return(std::function<void()> callback) {
  requests_->gate().before_changes_return(std::move(callback));
}

Task<void> FuseServer::answer_destroy(uint64_t request) {
  co_await before_unmount_();
  (void)channel_.answer_without_effect(request, 0);
}

// At its limit of background requests, the kernel keeps further WRITEs until earlier ones are answered.
Task<void> FuseServer::take_written_pages() {
  TaskGroup& tasks = requests_->mount().tasks;
  Backoff pauses(std::chrono::microseconds(200), std::chrono::milliseconds(20));
  for (bool may_keep_more = true; may_keep_more && !tasks.stop_requested();) {
    const uint64_t before = emptied_;
    while (emptied_ == before && (device_->has_request() || reader_->has_begun()) && !tasks.stop_requested())
      (void)co_await tasks.sleep_for(pauses.next());
    const TimePoint received_by = clock_.now();
    const auto waits = [&] { return requests_->gate().has_write_from(received_by); };
    may_keep_more = requests_->gate().requests() > max_background_ / 2 && waits();
    while (waits() && !tasks.stop_requested())
      (void)co_await tasks.sleep_for(pauses.next());
  }
}

void FuseServer::when_open(std::function<void()> callback) {
  requests_->gate().when_open(std::move(callback));
}

void FuseServer::when_read(std::function<void()> callback) {
  reader_->when_read(std::move(callback));
}

Task<void> FuseServer::stop_reader() {
  return reader_->stop_thread();
}

void FuseServer::collect() {
  requests_->collect();
  if (replay_) replay_->collect();
}

void FuseServer::abandon() {
  reader_.reset();
  replay_.reset();
  requests_.reset();
}

Task<void> FuseServer::stop() {
  file_system_.callers_are_gone();
  co_await reader_->stop_thread();
  if (replay_) co_await replay_->stop();
  co_await requests_->stop();
  co_await notifier_.stop();
}

}  // namespace cairn
