#include "common/http/http_request.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <ranges>

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/status.hpp>

namespace cairn {

namespace http = boost::beast::http;

std::variant<HttpRequest, HttpRefusal> parse_http_head(std::string_view head) {
  http::request_parser<http::empty_body> parser;
  parser.header_limit(static_cast<uint32_t>(head.size()));
  boost::system::error_code error;
  parser.put(boost::asio::buffer(head.data(), head.size()), error);
  // A body would be mistaken for the next request.
  if (error == http::error::body_limit || (!error && !parser.is_done())) return HttpRefusal{413};
  std::string_view target = parser.get().target();
  if (error || !target.starts_with('/')) return HttpRefusal{400};
  size_t question = std::min(target.find('?'), target.size());
  return HttpRequest{.method = parser.get().method_string(),
                     .path = std::string(target.substr(0, question)),
                     .query = std::string(target.substr(std::min(question + 1, target.size()))),
                     .keep_alive = parser.keep_alive(),
                     .host = parser.get()[http::field::host],
                     .origin = parser.get()[http::field::origin],
                     .authorization = parser.get()[http::field::authorization],
                     .fetch_site = parser.get()["Sec-Fetch-Site"]};
}

std::string query_value(std::string_view query, std::string_view name) {
  for (const auto part : std::views::split(query, '&')) {
    const std::string_view pair(part);
    if (!pair.starts_with(name) || !pair.substr(name.size()).starts_with('=')) continue;
    std::string value;
    for (size_t i = name.size() + 1; i < pair.size(); ++i) {
      const std::string_view digits = pair.substr(i + 1, 2);
      uint8_t byte = 0;
      const bool escaped = pair[i] == '%' && digits.size() == 2 &&
                           std::from_chars(digits.begin(), digits.end(), byte, 16).ptr == digits.end();
      const char plain = pair[i] == '+' ? ' ' : pair[i];
      value += escaped ? static_cast<char>(byte) : plain;
      if (escaped) i += 2;
    }
    return value;
  }
  return {};
}

std::string_view http_reason(int status) {
  return http::obsolete_reason(http::int_to_status(static_cast<unsigned>(status)));
}

}  // namespace cairn
