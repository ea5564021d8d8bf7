// Metrics in Prometheus' terms, based on prometheus-cpp core. Counters, gauges and histograms are cheap to update,
// thread-safe, and valid as long as their Metrics. Names: cairn_<part>_<what>_<unit>[_total].
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace cairn {

using Labels = std::map<std::string, std::string>;

class Counter {
 public:
  virtual ~Counter() = default;
  virtual void add(double amount = 1) = 0;
  virtual double value() const = 0;
};
class Gauge {
 public:
  virtual ~Gauge() = default;
  virtual void set(double value) = 0;  // NaN: unknown, and omitted by render()
  virtual void add(double amount) = 0;
  virtual double value() const = 0;
};
class Histogram {
 public:
  virtual ~Histogram() = default;
  virtual void observe(double value) = 0;
};

class Metrics {
 public:
  Metrics();
  ~Metrics();
  Metrics(const Metrics&) = delete;
  Metrics& operator=(const Metrics&) = delete;

  // The same name and labels return the same object.
  Counter& counter(std::string_view name, std::string_view help, const Labels& labels = {});
  Gauge& gauge(std::string_view name, std::string_view help, const Labels& labels = {});
  Histogram& histogram(std::string_view name, std::string_view help, std::vector<double> bounds, const Labels& labels = {});
  // Removes all gauges with this name, for labels that come and go. References to them become invalid.
  void remove_gauges(std::string_view name);
  // Each render() first calls `callback` on its own thread, to update gauges.
  void on_collect(std::function<void()> callback);
  // Prometheus text format 0.0.4.
  std::string render();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

// Bounds for seconds, 50 us to 10 s.
std::vector<double> latency_bounds_seconds();

}  // namespace cairn
