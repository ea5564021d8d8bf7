// Parses the head of an HTTP/1.1 request with Boost.Beast. Any thread. Supports only what Cairn's pages need: no
// bodies, and only targets of the form "/path?query".
#pragma once

#include <string>
#include <string_view>
#include <variant>

namespace cairn {

inline constexpr std::string_view kHttpHeadEnd = "\r\n\r\n";

struct HttpRequest {
  std::string method;
  std::string path;   // as sent, starts with '/'
  std::string query;  // after '?'
  bool keep_alive = false;
  std::string host = {};  // this and the next two: the headers of these names
  std::string origin = {};
  std::string authorization = {};
  std::string fetch_site = {};  // Sec-Fetch-Site
  std::string peer = {};  // set by the server
};

// The status to answer when a request is refused. The connection is then closed.
struct HttpRefusal {
  int status;
};

// `head` includes the empty line at its end.
std::variant<HttpRequest, HttpRefusal> parse_http_head(std::string_view head);

// The value of `name` in a query such as "a=1&b=x%2Fy". It may be any bytes. Empty if it is missing.
std::string query_value(std::string_view query, std::string_view name);

// The reason phrase, such as "Not Found" for 404.
std::string_view http_reason(int status);

}  // namespace cairn
