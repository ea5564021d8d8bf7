#include "common/base/error_from_text.h"

#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include "common/base/error_detail.h"

namespace cairn {

namespace {

bool remove_prefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

bool read_whole_number(std::string_view text, uint64_t& number, int base = 10) {
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return failure == std::errc() && end == text.data() + text.size();
}

// "id address term"
std::optional<OtherLeader> leader_in(std::string_view text) {
  const size_t first = text.find(' ');
  const size_t second = first == text.npos ? first : text.find(' ', first + 1);
  if (second == text.npos) return std::nullopt;
  OtherLeader leader{.master = {}, .address = std::string(text.substr(first + 1, second - first - 1))};
  const bool valid = read_whole_number(text.substr(0, first), leader.master.value, 16) &&
                     read_whole_number(text.substr(second + 1), leader.term);
  return valid ? std::optional(std::move(leader)) : std::nullopt;
}

std::optional<EscrowInTheWay> escrow_in(std::string_view text) {
  // In the order of AccountKind, which begins at 1.
  constexpr std::array<std::string_view, 3> kAccountWords{"the tree with inode ", "user ", "group "};
  if (!remove_prefix(text, "mounts have reserved the rest of the quota of ")) return std::nullopt;
  EscrowInTheWay escrow;
  for (std::string_view words : kAccountWords) {
    ++escrow.account_kind;
    if (remove_prefix(text, words) && read_whole_number(text, escrow.account_number)) return escrow;
  }
  return std::nullopt;
}

std::optional<ErrorDetail> detail_in(ErrorCode code, std::string_view text) {
  if (code == ErrorCode::kNotLeader) {
    if (std::optional<OtherLeader> leader = leader_in(text)) return ErrorDetail{std::move(*leader)};
  } else if (code == ErrorCode::kQuota) {
    if (const std::optional<EscrowInTheWay> escrow = escrow_in(text)) return ErrorDetail{*escrow};
    if (text.starts_with("with reserved space and removed files that are still open, "))
      return ErrorDetail{QuotaHeld{}};
  } else if (code == ErrorCode::kTooFewReplicas) {
    if (reason_is_no_space(text)) return ErrorDetail{SpaceIsBeingFreed{}};
  } else if (code == ErrorCode::kNotSupported) {
    if (text.starts_with("unknown method")) return ErrorDetail{UnknownMethod{}};
  } else if (code == ErrorCode::kStale) {
    if (text.ends_with(" is not in an export for this client")) return ErrorDetail{NotExported{}};
  }
  return std::nullopt;
}

}  // namespace

Error error_from_text(uint16_t code, std::string context) {
  Error error(error_code_from_wire(code), std::move(context));
  if (std::optional<ErrorDetail> detail = detail_in(error.code, error.context))
    error.detail = OwnedDetail(std::move(*detail));
  return error;
}

bool reason_is_no_space(std::string_view reason) {
  return reason.starts_with("no_space");
}

}  // namespace cairn
