#include "fs/fuse/read_answers.h"

#include <climits>
#include <linux/fuse.h>
#include <sys/uio.h>
#include <utility>
#include <vector>

namespace cairn {

namespace {

Result<void> send_data(KernelDevice& device, uint64_t request, const Payload& data) {
  fuse_out_header head{.len = static_cast<uint32_t>(sizeof head + payload_size(data)), .error = 0, .unique = request};
  std::vector<iovec> pieces{{&head, sizeof head}};
  for (const Buffer& piece : data)
    pieces.push_back({const_cast<std::byte*>(piece.data()), piece.size()});
  device.send_from_thread(pieces.data(), static_cast<int>(pieces.size()));
  return {};
}

}  // namespace

bool ReadAnswers::suits(const Result<Payload>& data, uint32_t size) const {
  return size >= bytes_min_ && data && data->size() < IOV_MAX && payload_size(*data) == size;
}

Task<void> ReadAnswers::send(Reply* reply, Payload data) {
  if (!reply->wanted()) co_return;
  const uint64_t request = reply->number();
  reply->leave_to_caller(payload_size(data));
  requests_.before_answer_from_thread();
  (void)co_await pool_->run(
      [device = device_, request, data = std::move(data)] { return send_data(*device, request, data); });
  requests_.answered_from_thread(*device_, request);
}

}  // namespace cairn
