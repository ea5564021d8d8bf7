#include "fs/fuse/caches/page_traffic.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/check.h"

namespace cairn {

void PageTraffic::add(std::vector<ByteRange>& ranges, ByteRange range, size_t max) const {
  range = kernel_.whole_pages(range);
  auto covers = [range](const ByteRange& one) { return one.begin <= range.begin && range.end <= one.end; };
  if (std::ranges::any_of(ranges, covers)) return;
  if (!ranges.empty() && range.begin <= ranges.back().end && ranges.back().begin <= range.end) {
    ranges.back() = {std::min(range.begin, ranges.back().begin), std::max(range.end, ranges.back().end)};
    return;
  }
  ranges.push_back(range);
  if (ranges.size() <= max) return;
  ByteRange all = ranges.front();
  for (const ByteRange& one : ranges)
    all = {std::min(all.begin, one.begin), std::max(all.end, one.end)};
  ranges = {all};
}

// ---------------------------------------------------------------- READs

PageTraffic::Read::Read(PageTraffic& traffic, ByteRange range)
    : traffic_(traffic), range_(traffic.kernel_.whole_pages(range)) {
  traffic_.reads_.push_back(*this);
  std::erase_if(traffic_.waiting_, [this](const ByteRange& waiting) { return waiting.overlaps(range_); });
}

PageTraffic::Read::~Read() {
  traffic_.reads_.erase(traffic_.reads_.iterator_to(*this));
  if (traffic_.pass_) traffic_.add(traffic_.answered_, range_);
  if (answering_) return;
  for (Write& write : traffic_.writes_) {
    if (write.has_effect_) continue;
    // Not merged into one range: the WRITE may hold a page between them.
    if (traffic_.kernel_.whole_pages(write.changed_).overlaps(range_)) traffic_.add(write.read_, range_, SIZE_MAX);
  }
}

bool PageTraffic::Read::is_old() {
  return std::exchange(old_, false);
}

bool PageTraffic::Read::may_answer_later() {
  answering_ = traffic_.writes_.empty();
  return answering_;
}

// ---------------------------------------------------------------- WRITEs

PageTraffic::Write::Write(PageTraffic& traffic, ByteRange range, TimePoint now, WriteWay way)
    : traffic_(&traffic), range_(range), changed_(range), began_(now), way_(way) {
  traffic.writes_.push_back(*this);
  // Other WRITEs come from the kernel's pages, so the answer has arrived there before them.
  if (way != WriteWay::kDirect) return;
  for (const Read& read : traffic.reads_) {
    if (read.answering_ && traffic.kernel_.whole_pages(range).overlaps(read.range_))
      traffic.add(read_, read.range_, SIZE_MAX);
  }
}

void PageTraffic::Write::took_effect(ByteRange changed) {
  changed_ = changed;
  has_effect_ = true;
  const ByteRange pages = traffic_->kernel_.whole_pages(changed);
  std::erase_if(read_, [pages](const ByteRange& read) { return !read.overlaps(pages); });
  for (Read& read : traffic_->reads_) {
    if (read.range_.overlaps(pages)) read.old_ = true;
  }
}

std::vector<ByteRange> PageTraffic::Write::read_meanwhile() {
  for (const ByteRange& pages : read_)
    traffic_->add(told_, pages, SIZE_MAX);
  return std::exchange(read_, {});
}

void PageTraffic::Write::answered() {
  if (!traffic_) return;
  traffic_->writes_.erase(traffic_->writes_.iterator_to(*this));
  ByteRange range = traffic_->kernel_.whole_pages(range_);
  for (Read& read : traffic_->reads_)
    read.old_ = read.old_ || read.range_.overlaps(range);
  traffic_ = nullptr;
}

std::vector<ByteRange> PageTraffic::read_too_early(ByteRange range) const {
  std::vector<ByteRange> parts;
  for (const Write& write : writes_) {
    if (write.way_ == WriteWay::kMapped) continue;
    if (write.changed_.end == kFileEnd) continue;  // an append will land past all pages that the kernel has now
    ByteRange written{std::max(write.changed_.begin, range.begin), std::min(write.changed_.end, range.end)};
    for (const std::vector<ByteRange>* read : {&write.read_, &write.told_}) {
      for (const ByteRange& pages : *read) {
        if (pages.overlaps(written))
          parts.push_back({std::max(pages.begin, written.begin), std::min(pages.end, written.end)});
      }
    }
  }
  return parts;
}

std::vector<ByteRange> PageTraffic::partial_pages(ByteRange range, TimePoint begun_by) const {
  std::vector<ByteRange> pages;
  auto take = [&](uint64_t offset) {
    ByteRange page = kernel_.page_of(offset);
    if (kernel_.folio_around(page).overlaps(range) && std::ranges::find(pages, page) == pages.end())
      pages.push_back(page);
  };
  // A WRITE of whole pages may fill a folio in part. That can only be its last folio, because the kernel sends what it
  // has so far.
  bool folios = kernel_.folio_bytes_max > kernel_.page_bytes;
  for (const Write& write : writes_) {
    if (write.way_ != WriteWay::kPages || write.began_ > begun_by) continue;
    const ByteRange& written = write.range_;
    if (written.begin % kernel_.page_bytes != 0) take(written.begin);
    if (written.end % kernel_.page_bytes != 0) take(written.end);
    if (folios && written.end > written.begin) take(written.end - 1);
  }
  return pages;
}

bool PageTraffic::written_directly() const {
  return std::ranges::any_of(writes_, [](const Write& write) { return write.way_ == WriteWay::kDirect; });
}

bool PageTraffic::read_or_written_back(ByteRange range) const {
  auto holds = [&](const Write& write) {
    // The kernel sends only the dirty pages of a folio, but holds all of it.
    const ByteRange first = kernel_.folio_around(kernel_.page_of(write.range_.begin));
    const ByteRange last = kernel_.folio_around(kernel_.page_of(write.range_.end - 1));
    return write.way_ == WriteWay::kMapped && range.overlaps({first.begin, last.end});
  };
  return std::ranges::any_of(writes_, holds) || is_read(range);
}

bool PageTraffic::is_read(ByteRange range) const {
  return std::ranges::any_of(reads_, [range](const Read& read) { return read.range_.overlaps(range); });
}

// ---------------------------------------------------------------- passes

void PageTraffic::begin_pass(bool hold_reads) {
  CHECK(!pass_);
  pass_ = true;
  hold_reads_ = hold_reads;
}

std::vector<ByteRange> PageTraffic::without_waiting_reads(const std::vector<ByteRange>& ranges) const {
  std::vector<ByteRange> parts;
  for (const ByteRange& range : ranges)
    std::ranges::copy(without(range, waiting_), std::back_inserter(parts));
  return parts;
}

std::vector<ByteRange> PageTraffic::end_pass() {
  CHECK(pass_);
  std::vector<ByteRange> again = std::move(answered_);
  for (const Read& read : reads_)
    add(again, read.range_);
  answered_.clear();
  pass_ = hold_reads_ = false;
  through_ = {};
  return again;
}

}  // namespace cairn
