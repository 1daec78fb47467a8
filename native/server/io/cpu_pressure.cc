#include "cpu_pressure.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>

namespace henge {

namespace {

// In a container /proc/loadavg counts the threads of the whole machine. So all its processors count too, and not only
// those that this process may use, to which musl's sysconf() limits itself.
long countProcessors() {
  char text[256];
  const int online = open("/sys/devices/system/cpu/online", O_RDONLY | O_CLOEXEC);
  const ssize_t bytes = online < 0 ? 0 : read(online, text, sizeof text);
  if (online >= 0) close(online);
  return processorsOf({text, static_cast<size_t>(std::max<ssize_t>(bytes, 0))});
}

}  // namespace

// "0.20 0.18 0.12 3/80 11206"
long runnableOf(std::string_view loadavg) {
  const size_t slash = loadavg.find('/');
  if (slash == std::string_view::npos) return 0;
  long runnable = 0;
  std::from_chars(loadavg.data() + (loadavg.rfind(' ', slash) + 1), loadavg.data() + slash, runnable);
  return runnable;
}

// "0-3,6,8-11"
long processorsOf(std::string_view list) {
  long count = 0;
  const char* const end = list.data() + list.size();
  for (const char* at = list.data(); at < end; at++) {
    int first = 0;
    std::from_chars_result parsed = std::from_chars(at, end, first);
    int last = first;
    if (parsed.ptr < end && *parsed.ptr == '-') parsed = std::from_chars(parsed.ptr + 1, end, last);
    if (parsed.ec != std::errc() || last < first) return 0;
    count += long{last} - first + 1;
    at = parsed.ptr;
    if (at == end) break;
  }
  return count;
}

CpuPressure::CpuPressure() : loadavg_(open("/proc/loadavg", O_RDONLY | O_CLOEXEC)), processors_(countProcessors()) {}

CpuPressure::~CpuPressure() {
  if (loadavg_ >= 0) close(loadavg_);
}

bool CpuPressure::isCrowded() const {
  char text[128];
  const ssize_t bytes = processors_ == 0 ? 0 : pread(loadavg_, text, sizeof text, 0);
  return bytes > 0 && runnableOf({text, static_cast<size_t>(bytes)}) > processors_;
}

}  // namespace henge
