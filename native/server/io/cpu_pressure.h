// Tells whether threads of this machine are waiting for a processor.
//
// An I/O thread goes before other threads (priority.h), so its own idle time does not show this. Data that it moves
// on a crowded machine would delay everybody else: other nodes, its own JavaScript, and clients.
#pragma once

#include <string_view>

namespace henge {

// The number of threads that run or are ready to, from the text of /proc/loadavg; 0 if it is malformed.
long runnableOf(std::string_view loadavg);
// The number of processors in one of the kernel's lists; 0 if it is malformed.
long processorsOf(std::string_view list);

class CpuPressure {
 public:
  CpuPressure();
  ~CpuPressure();
  CpuPressure(const CpuPressure&) = delete;
  CpuPressure& operator=(const CpuPressure&) = delete;

  // At this moment; one system call. False if the system does not tell.
  bool isCrowded() const;

 private:
  const int loadavg_;
  const long processors_;
};

}  // namespace henge
