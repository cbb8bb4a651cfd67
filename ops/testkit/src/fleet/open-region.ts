/** The fleet for scenarios of replication, whose clients write any row at any agent. */
import type { FleetOptions } from "./options.ts";
import type { Settings } from "./settings.ts";

const ONLY_REPLICATION: Settings = {
  machine_owners: false,
  "api.access": "open",
  "api.local": undefined,
  "query.readers": 1,
  consul: undefined,
  dns: undefined,
  history: undefined,
  prometheus: undefined,
};

export const NO_CHECKPOINTS: Settings = { checkpoint: undefined };

/** The region `iad` without routers. Its API needs no credential, its rows have no owners, and an agent that fails stays down. */
export function openRegion(size: number, settings: Settings = {}): FleetOptions {
  return {
    network: "bare",
    hosts: { iad: size },
    machines: 0,
    restarts: false,
    settings: () => ({ ...ONLY_REPLICATION, ...settings }),
  };
}
