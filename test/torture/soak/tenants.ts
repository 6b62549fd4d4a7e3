/** The program of the soak's tenants. It runs outside `spillway up`, and so outlives its stop. */
import { reachLimits } from "./limits.ts";
import { serveTenants } from "./tenant-lives.ts";
import { stores } from "./workload.ts";

for (const store of Object.keys(stores)) {
  serveTenants(store, Number(process.argv[3]));
  void reachLimits(store);
}
