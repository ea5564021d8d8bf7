// Internal to the codec: converts between plain types and Cap'n Proto types. There are two functions for each struct T
// of a schema:
//
//   void write(wire::T::Builder out, const T& in);
//   void read(wire::T::Reader in, T& out);
//
// The build generates most of them. The overloads below convert numbers, ids, strings and lists, so that a field
// takes one line: out.setName(wire_of(in.name)), read(in.getName(), out.name). A read() reports invalid input with
// refuse(), and throws nothing else except kj's exceptions.
#pragma once

#include <capnp/message.h>
#include <capnp/schema.h>
#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/codec.h"

namespace cairn {

// Ends decoding: decode() returns kBadMessage with this text.
[[noreturn]] void refuse(const char* why);

// ---------------------------------------------------------------- whole messages

// Memory for building this thread's messages. It contains only zeros between two messages, as Cap'n Proto requires.
kj::ArrayPtr<capnp::word> scratch_segment();
// The message as it is sent: a table of segments, then the segments.
std::string flatten(capnp::MessageBuilder& message);

template <class Wire, class T>
std::string encode_as(const T& value) {
  capnp::MallocMessageBuilder message(scratch_segment());
  write(message.initRoot<Wire>(), value);
  return flatten(message);
}

using ReadRoot = void (*)(capnp::MessageReader& message, void* value);
Result<void> read_message(std::string_view bytes, const char* type, ReadRoot read_root, void* value);

template <class Wire, class T>
Result<T> decode_as(std::string_view bytes, const char* type) {
  Result<T> value(std::in_place);
  ReadRoot read_root = [](capnp::MessageReader& message, void* out) {
    read(message.getRoot<Wire>(), *static_cast<T*>(out));
  };
  Result<void> done = read_message(bytes, type, read_root, &*value);
  if (!done) value = std::move(done.error());
  return value;
}

template <class Wire>
std::string text_as(std::string_view bytes) {
  if (bytes.size() > 64 * kMessageTextMax) return {};  // too large to print
  std::string text;
  ReadRoot read_root = [](capnp::MessageReader& message, void* out) {
    static_cast<std::string*>(out)->assign(kj::str(message.getRoot<Wire>()).cStr());
  };
  if (!read_message(bytes, "", read_root, &text)) return {};
  if (text.size() > kMessageTextMax) text.replace(kMessageTextMax - 3, text.npos, "...");
  return text;
}

// Defines encode(), decode() and text_of() for a message whose plain type and wire type have the same name.
#define CAIRN_DEFINE_CODEC(type)                      \
  template <>                                         \
  std::string encode(const type& value) {             \
    return encode_as<wire::type>(value);              \
  }                                                   \
  template <>                                         \
  Result<type> decode(std::string_view bytes) {       \
    return decode_as<wire::type, type>(bytes, #type); \
  }                                                   \
  template <>                                         \
  std::string text_of<type>(std::string_view bytes) { \
    return text_as<wire::type>(bytes);                \
  }

// ---------------------------------------------------------------- numbers, ids, strings

template <std::integral T>
T wire_of(T number) {
  return number;
}
// Requires equal types, so that no field is truncated.
template <std::integral T>
void read(T in, T& out) {
  out = in;
}

template <class Tag>
uint64_t wire_of(Id<Tag> id) {
  return id.value;
}
template <class Tag>
void read(uint64_t in, Id<Tag>& out) {
  out.value = in;
}

// Unknown kinds are kept, so that a later version can add some.
inline uint8_t wire_of(WaitKind kind) {
  return std::to_underlying(kind);
}
inline void read(uint8_t in, WaitKind& out) {
  out = static_cast<WaitKind>(in);
}

inline uint8_t wire_of(Goal goal) {
  return goal.byte();
}
inline void read(uint8_t in, Goal& out) {
  out = Goal::from_byte(in);
}

// Converts to both Data and Text.
struct StringOnWire {
  const std::string& string;
  operator capnp::Data::Reader() const { return {reinterpret_cast<const kj::byte*>(string.data()), string.size()}; }
  operator capnp::Text::Reader() const { return {string.c_str(), string.size()}; }
};
inline StringOnWire wire_of(const std::string& string) {
  return {string};
}

// The two fields for a chunk's index in its file: see `wideIndex` in types.capnp.
inline uint32_t narrow_index(uint64_t index) {
  return index < UINT32_MAX ? static_cast<uint32_t>(index) : UINT32_MAX;
}
inline uint64_t wide_index(uint64_t index) {
  return index < UINT32_MAX ? 0 : index;
}
inline uint64_t index_of(uint32_t narrow, uint64_t wide) {
  return wide != 0 ? wide : narrow;
}

inline void read_string(const char* data, size_t size, std::string& out) {
  if (size > kMaxStringBytes) refuse("a string is too long");
  out.assign(data, size);
}
inline void read(capnp::Data::Reader in, std::string& out) {
  read_string(in.asChars().begin(), in.size(), out);
}
inline void read(capnp::Text::Reader in, std::string& out) {
  read_string(in.begin(), in.size(), out);
}

// ---------------------------------------------------------------- defaults and lists

// A field with $omitDefault is sent if this is false.
template <class T>
bool is_default(const T& value) {
  if constexpr (requires { value.empty(); }) {
    return value.empty();
  } else {
    return value == T();
  }
}

// The size for initX(): write(out.initChunks(count(in.chunks)), in.chunks).
template <class T>
unsigned count(const std::vector<T>& list) {
  return static_cast<unsigned>(list.size());
}

template <class ListBuilder, class T>
void write(ListBuilder out, const std::vector<T>& in) {
  for (unsigned i = 0; i < out.size(); i++) {
    if constexpr (requires { out.set(i, wire_of(in[i])); }) {
      out.set(i, wire_of(in[i]));
    } else if constexpr (requires { out.init(i, count(in[i])); }) {
      write(out.init(i, count(in[i])), in[i]);
    } else {
      write(out[i], in[i]);
    }
  }
}

template <class ListReader, class T>
void read(ListReader in, std::vector<T>& out, uint32_t items_max = kMaxListItems) {
  if (in.size() > items_max) refuse("a list is too long");
  out.clear();
  out.reserve(in.size());
  for (unsigned i = 0; i < in.size(); i++)
    read(in[i], out.emplace_back());
}

}  // namespace cairn
