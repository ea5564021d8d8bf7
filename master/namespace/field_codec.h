// Encodes and decodes a struct by one list of its fields. Each such struct has a function
//
//   template <class Io> static void visit(Io& io, Struct& v) { io(v.first, v.second); }
//
// Numbers and ids are varints, enumerations one byte. A list is its length and its items; an optional is a byte, 0 or
// 1, and the value after 1.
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

namespace cairn {

// Does not change the values.
class FieldEncoder {
 public:
  template <class... T>
  void operator()(T&... values) {
    (one(values), ...);
  }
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
  template <class T>
  void one(std::vector<T>& v) {
    out_.varint(v.size());
    for (T& item : v)
      one(item);
  }
  template <class T>
  void one(std::optional<T>& v) {
    out_.u8(v.has_value());
    if (v) one(*v);
  }
  ByteWriter out_;
};

class FieldDecoder {
 public:
  explicit FieldDecoder(std::string_view in) : in_(in) {}
  template <class... T>
  void operator()(T&... values) {
    (one(values), ...);
  }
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
      if (static_cast<uint64_t>(v) != wide) bad_ = true;
    } else {
      visit(*this, v);
    }
  }
  template <class Tag>
  void one(Id<Tag>& v) {
    v = Id<Tag>(in_.varint());
  }
  void one(std::string& v) { v = std::string(in_.string()); }
  template <class T>
  void one(std::vector<T>& v) {
    const uint64_t count = in_.varint();
    if (count > kListMax || count > in_.remaining()) {  // an item takes at least one byte
      bad_ = true;
      return;
    }
    v.resize(count);
    for (T& item : v)
      one(item);
  }
  template <class T>
  void one(std::optional<T>& v) {
    v.reset();
    if (in_.u8() != 0) one(v.emplace(T{}));
  }
  ByteReader in_;
  bool bad_ = false;
};

}  // namespace cairn
