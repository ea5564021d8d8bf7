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

bool read_whole_number(std::string_view text, uint64_t& number) {
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
  return failure == std::errc() && end == text.data() + text.size();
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
  if (code == ErrorCode::kQuota) {
    if (const std::optional<EscrowInTheWay> escrow = escrow_in(text)) return ErrorDetail{*escrow};
    if (text.starts_with("with reserved space and removed files that are still open, "))
      return ErrorDetail{QuotaHeld{}};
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

}  // namespace cairn
