// Clients' reads of single keys.
#pragma once

#include "admission.h"
#include "fill_leases.h"

namespace henge {

class Reads {
 public:
  Reads(Store& store, const Admission& admission, FillLeases& leases)
      : store_(store), view_(store.view()), admission_(admission), leases_(leases) {}

  // `out` has room for the largest value.
  OperationResult get(const Operation& operation, char* out);

 private:
  Store& store_;
  View& view_;
  const Admission& admission_;
  FillLeases& leases_;
};

}  // namespace henge
