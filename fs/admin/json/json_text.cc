#include "fs/admin/json/json_text.h"

#include <utility>
#include <vector>

#include <boost/algorithm/hex.hpp>

#include "common/base/printable.h"

namespace cairn {

namespace {

void make_unicode(boost::json::value& value) {
  if (boost::json::string* text = value.if_string()) {
    if (!is_utf8(*text)) *text = printable(*text);
  } else if (boost::json::array* array = value.if_array()) {
    for (boost::json::value& one : *array)
      make_unicode(one);
  } else if (boost::json::object* object = value.if_object()) {
    std::vector<std::pair<std::string, std::string>> exact;
    for (auto& [key, one] : *object) {
      const boost::json::string* member = one.if_string();
      if (member && !is_utf8(*member))
        exact.emplace_back(std::string(key) + "_hex", boost::algorithm::hex_lower(std::string(*member)));
      make_unicode(one);
    }
    for (auto& [key, bytes] : exact)
      (*object)[key] = bytes;
  }
}

}  // namespace

std::string json_text(boost::json::value document) {
  make_unicode(document);
  return printable_json(boost::json::serialize(document));
}

}  // namespace cairn
