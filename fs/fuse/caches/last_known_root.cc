#include "fs/fuse/caches/last_known_root.h"

#include <memory>
#include <type_traits>
#include <utility>

#include "common/runtime/sync.h"

namespace cairn {

namespace {
constexpr Duration kRootRefreshPeriod = std::chrono::minutes(1);
constexpr Duration kJustChanged = std::chrono::seconds(5);
constexpr Duration kLookForMasters = std::chrono::milliseconds(100);

// Shared by a request and the task that asks for it, which may last until the masters return.
template <class T>
struct RootAnswer {
  explicit RootAnswer(Executor& executor) : arrived(executor) {}
  std::optional<Result<T>> result;
  Condition arrived;
};

template <class T>
Task<void> fetch_for_root(Task<Result<T>> question, std::shared_ptr<RootAnswer<T>> answer) {
  Result<T> result = co_await std::move(question);
  answer->result.emplace(std::move(result));
  answer->arrived.notify_all();
}

Error root_unknown() {
  return {ErrorCode::kIo, "no master answers"};
}
}  // namespace

void LastKnownRoot::start() {
  if (file_system_.is_hard()) tasks_.spawn(refresh());
}

// Attributes come with a lease, which may delay other mounts. So only the free space is fetched repeatedly.
Task<void> LastKnownRoot::refresh() {
  for (Result<void> slept; slept && file_system_.is_hard();) {
    bool is_back = co_await file_system_.wait_for_masters(0);
    is_back = is_back && file_system_.is_hard();
    if (is_back && !attributes_) (void)co_await fetch_attributes();
    if (is_back && attributes_ && !attributes_->no_xattrs && !acl_) (void)co_await fetch_acl();
    if (is_back) (void)co_await fetch_space();
    slept = co_await tasks_.sleep_for(kRootRefreshPeriod);
  }
}

// ---------------------------------------------------------------- current values

Task<Result<AttributesView>> LastKnownRoot::fetch_attributes() {
  Result<AttributesView> view = co_await file_system_.get_attributes(root());
  if (view) attributes_ = view->attributes;
  co_return view;
}

Task<Result<std::string>> LastKnownRoot::fetch_acl() {
  Result<std::string> value = co_await file_system_.get_xattr(root(), kAccessAclXattr);
  if (value || value.failed_with(ErrorCode::kNoData)) acl_ = value.value_or(std::string());
  co_return value;
}

Task<Result<StatFsReply>> LastKnownRoot::fetch_space() {
  Result<StatFsReply> value = co_await file_system_.stat_fs(root());
  if (value) space_ = *value;
  co_return value;
}

// ---------------------------------------------------------------- requests

template <class T>
Task<Result<T>> LastKnownRoot::ask(RequestId request, std::function<Task<Result<T>>()> question,
                                   std::function<std::optional<Result<T>>()> last_known) {
  if (file_system_.is_cut_off()) {
    std::optional<Result<T>> known = file_system_.masters_are_away() ? last_known() : std::nullopt;
    if (known) co_return std::move(*known);
    const bool is_back = co_await file_system_.wait_for_masters(request);
    if (!is_back) co_return root_unknown();
  }
  if (tasks_.stop_requested()) co_return root_unknown();
  const auto answer = std::make_shared<RootAnswer<T>>(tasks_.executor());
  tasks_.spawn(fetch_for_root<T>(question(), answer));
  while (!answer->result) {
    (void)co_await answer->arrived.wait_until(tasks_.clock(), tasks_.clock().now() + kLookForMasters);
    std::optional<Result<T>> known = !answer->result && file_system_.masters_are_away() ? last_known() : std::nullopt;
    if (known) co_return std::move(*known);
    // A recall may have passed since the answer.
    if constexpr (std::is_same_v<T, AttributesView>) {
      if (answer->result && *answer->result) (*answer->result)->valid_for = {};
    }
  }
  co_return std::move(*answer->result);
}

// The kernel also gets attributes with the answers to changes.
const Attributes* LastKnownRoot::known_attributes() const {
  if (const Attributes* told = inodes_.root().told_directory()) return told;
  return attributes_ ? &*attributes_ : nullptr;
}

Task<Result<AttributesView>> LastKnownRoot::attributes(RequestId request) {
  const auto last_known = [this]() -> std::optional<Result<AttributesView>> {
    const Attributes* known = known_attributes();
    if (!known) return std::nullopt;
    note_guess(*known, std::nullopt);
    return AttributesView{.attributes = *known};
  };
  return ask<AttributesView>(request, [this] { return fetch_attributes(); }, last_known);
}

// The kernel keeps the ACL until it next asks for the attributes.
Task<Result<std::string>> LastKnownRoot::acl(RequestId request) {
  const auto last_known = [this]() -> std::optional<Result<std::string>> {
    const Attributes* known = known_attributes();
    if (!known || (!known->no_xattrs && !acl_) || file_system_.lease_left(root()) > Duration::zero())
      return std::nullopt;
    const std::string value = known->no_xattrs ? std::string() : *acl_;
    note_guess(*known, value);
    return value.empty() ? Result<std::string>(ErrorCode::kNoData) : Result<std::string>(value);
  };
  return ask<std::string>(request, [this] { return fetch_acl(); }, last_known);
}

Task<Result<StatFsReply>> LastKnownRoot::space(RequestId request) {
  const auto last_known = [this]() -> std::optional<Result<StatFsReply>> {
    return space_ ? Result<StatFsReply>(*space_) : Result<StatFsReply>(root_unknown());
  };
  return ask<StatFsReply>(request, [this] { return fetch_space(); }, last_known);
}

// ---------------------------------------------------------------- permissions

void LastKnownRoot::note_guess(const Attributes& attributes, std::optional<std::string> acl) {
  if (!acl && guess_) acl = guess_->acl;
  guess_ = Permissions{.mode = attributes.mode, .uid = attributes.uid, .gid = attributes.gid, .acl = std::move(acl)};
}

bool LastKnownRoot::has_just_changed() const {
  return tasks_.clock().now() < just_changed_until_;
}

Task<Result<void>> LastKnownRoot::confirm(RequestId request) {
  const Error changed(ErrorCode::kStale, "the permissions of the mount's root have changed");
  if (!guess_) co_return changed;
  const Permissions guess = *guess_;
  const bool is_back = co_await file_system_.wait_for_masters(request);
  if (!is_back) co_return root_unknown();
  const Result<AttributesView> now = co_await fetch_attributes();
  Result<std::string> current_acl = std::string();
  if (now && guess.acl) current_acl = co_await fetch_acl();
  guess_.reset();
  if (!now) co_return now.error();
  const Attributes& current = now->attributes;
  const bool is_same = current.mode == guess.mode && current.uid == guess.uid && current.gid == guess.gid &&
                       (!guess.acl || current_acl.value_or(std::string()) == *guess.acl);
  if (is_same) co_return Result<void>();
  just_changed_until_ = tasks_.clock().now() + kJustChanged;
  co_return changed;
}

}  // namespace cairn
