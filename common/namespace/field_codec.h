// Encodes and decodes a struct by one list of its fields. Each such struct has a function
//
//   template <class Io> static void visit(Io& io, Struct& v) { io(v.first, v.second); }
//
// Numbers and ids are varints, enumerations one byte. A list is its length and its items; an optional is a byte, 0 or
// 1, and the value after 1. A struct must have only one visit() in the whole program; list() needs none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/messages.h"

namespace cairn {

// Does not change the values.
class FieldEncoder {
 public:
  explicit FieldEncoder(size_t expected_bytes = 0) : out_(expected_bytes) {}
  template <class... T>
  void operator()(T&... values) {
    (one(values), ...);
  }
  // Numbers with the width of their type, instead of varints.
  template <class... T>
  void fixed(T&... values) {
    (one_fixed(values), ...);
  }
  // A list whose items `visit_item` describes.
  void list(auto& items, auto visit_item) {
    out_.varint(items.size());
    for (auto& item : items)
      visit_item(item);
  }
  // A string that contains another record, with its own encode() and decode().
  void nested(const auto& record) { out_.string(encode(record)); }
  // A flag that is not stored. The decoder sets it to `value`.
  void implied(bool& /*flag*/, bool /*value*/) {}
  // Whether fields follow that may be omitted at the end. The decoder ignores `needed`, and checks for more bytes.
  bool has_more(bool needed) const { return needed; }
  std::string take() { return out_.take(); }

 private:
  template <class T>
  void one(T& v) {
    if constexpr (std::is_enum_v<T>)
      out_.u8(static_cast<uint8_t>(v));
    else if constexpr (std::is_integral_v<T>)
      out_.varint(static_cast<uint64_t>(v));
    else
      visit(*this, v);
  }
  template <class Tag>
  void one(Id<Tag>& v) {
    out_.varint(v.value);
  }
  void one(std::string& v) { out_.string(v); }
  void one(const std::string& v) { out_.string(v); }
  template <class T>
  void one(std::vector<T>& v) {
    list(v, [this](T& item) { one(item); });
  }
  template <class T>
  void one(std::optional<T>& v) {
    out_.u8(v.has_value());
    if (v) one(*v);
  }
  void one_fixed(bool v) { out_.u8(v); }
  void one_fixed(uint8_t v) { out_.u8(v); }
  void one_fixed(uint16_t v) { out_.u16(v); }
  void one_fixed(uint32_t v) { out_.u32(v); }
  void one_fixed(uint64_t v) { out_.u64(v); }
  void one_fixed(int64_t v) { out_.i64(v); }
  void one_fixed(Goal v) { out_.u8(v.byte()); }
  ByteWriter out_;
};

// The counterpart of FieldEncoder, which documents the functions that both have.
class FieldDecoder {
 public:
  // kLenient truncates numbers that are too large for their fields, and limits lists only by the size of the input.
  enum class Mode : uint8_t { kStrict, kLenient };

  explicit FieldDecoder(std::string_view in, Mode mode = Mode::kStrict) : in_(in), strict_(mode == Mode::kStrict) {}
  template <class... T>
  void operator()(T&... values) {
    (one(values), ...);
  }
  template <class... T>
  void fixed(T&... values) {
    (one_fixed(values), ...);
  }
  void list(auto& items, auto visit_item) {
    items.resize(count());
    for (auto& item : items)
      visit_item(item);
  }
  void nested(auto& record) {
    if (!decode(in_.string(), record)) fail();
  }
  void implied(bool& flag, bool value) { flag = value; }
  bool has_more(bool /*needed*/) const { return !in_.at_end(); }

  // The length of a list. Fails and returns 0 if the items, of at least one byte each, cannot fit.
  size_t count() {
    const uint64_t items = in_.varint();
    if (items <= in_.remaining() && (items <= kListMax || !strict_)) return items;
    if (strict_)
      bad_ = true;
    else
      fail();
    return 0;
  }
  // Treats the input as malformed.
  void fail() { in_.bytes(in_.remaining() + 1); }
  // kCorrupt unless all bytes were used, and all values fit.
  Result<void> finish(const char* what) {
    return bad_ ? Result<void>(Error(ErrorCode::kCorrupt, what)) : in_.finish(what);
  }

 private:
  static constexpr uint64_t kListMax = 1 << 20;

  template <class T>
  void one(T& v) {
    if constexpr (std::is_enum_v<T>) {
      v = static_cast<T>(in_.u8());
    } else if constexpr (std::is_integral_v<T>) {
      const uint64_t wide = in_.varint();
      v = static_cast<T>(wide);
      if (strict_ && static_cast<uint64_t>(v) != wide) bad_ = true;
    } else {
      visit(*this, v);
    }
  }
  template <class Tag>
  void one(Id<Tag>& v) {
    v = Id<Tag>(in_.varint());
  }
  void one(std::string& v) { v = in_.string(); }
  template <class T>
  void one(std::vector<T>& v) {
    list(v, [this](T& item) { one(item); });
  }
  template <class T>
  void one(std::optional<T>& v) {
    v.reset();
    if (in_.u8() != 0) one(v.emplace(T{}));
  }
  void one_fixed(bool& v) { v = in_.u8() != 0; }
  void one_fixed(uint8_t& v) { v = in_.u8(); }
  void one_fixed(uint16_t& v) { v = in_.u16(); }
  void one_fixed(uint32_t& v) { v = in_.u32(); }
  void one_fixed(uint64_t& v) { v = in_.u64(); }
  void one_fixed(int64_t& v) { v = in_.i64(); }
  void one_fixed(Goal& v) { v = Goal::from_byte(in_.u8()); }
  ByteReader in_;
  const bool strict_;
  bool bad_ = false;
};

}  // namespace cairn
