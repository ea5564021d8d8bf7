// TLS for browsers: only the server has a certificate, which need not come from the cluster's authority. Loop thread
// only.
#pragma once

#include <memory>
#include <string>

#include "common/runtime/transport.h"

namespace cairn {

// It can only listen, and a stream allows one read or one write at a time.
class WebTransport : public Transport {
 public:
  // Reads the files again, for later connections. After an error, the previous certificate stays in use. Blocking.
  virtual Result<void> reload() = 0;
};

// `plain` must outlive the result. The files are PEM, and `certificate` may be followed by its chain. Errors name the
// file.
Result<std::unique_ptr<WebTransport>> make_web_transport(Transport& plain, const std::string& certificate,
                                                         const std::string& key);

}  // namespace cairn
