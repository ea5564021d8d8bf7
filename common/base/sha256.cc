#include "common/base/sha256.h"

#include <memory>
#include <openssl/evp.h>

#include "common/base/check.h"

namespace cairn {

Sha256 sha256(std::initializer_list<std::string_view> pieces) {
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  CHECK(context && EVP_DigestInit_ex(context.get(), EVP_sha256(), nullptr) == 1);
  for (const std::string_view piece : pieces)
    CHECK(EVP_DigestUpdate(context.get(), piece.data(), piece.size()) == 1);
  Sha256 digest{};
  CHECK(EVP_DigestFinal_ex(context.get(), digest.data(), nullptr) == 1);
  return digest;
}

}  // namespace cairn
