/** What a test may choose about a fleet, and about each host that it adds. */
import type { Fleet } from "./fleet.ts";
import type { Host } from "./host.ts";
import type { Settings } from "./settings.ts";

export interface FleetOptions {
  /**
   * Default: `loopback`, which needs nothing but Node. `real` needs a sandbox: see `needsRealNetwork`. `bare` is for measurements:
   * loopback without host names and imitated faults, so that agents run no code of the kit.
   */
  readonly network?: "loopback" | "real" | "bare";
  /** Whether an agent starts again after a failure. Default: true. */
  readonly restarts?: boolean;
  /** Where the fleet's directory is made. Default: the system's place for temporary files. */
  readonly under?: string;
  /** The number of hosts in `global` and in each region. */
  readonly hosts?: Readonly<Record<string, number>>;
  /** The number of machines of `DEFAULT_APP`. */
  readonly machines?: number;
  /** The URL of the checkpoint store, or a server of the fleet's own: `s3` for Ceph with its faults, or `minio`. Default: a directory. */
  readonly checkpoints?: string;
  /**
   * Gives each cluster its own prefix and key, as a new fleet does. Default: all clusters share the store at `checkpoints`,
   * as in an older fleet, so that a test can open it directly. That store has a key only if `initFlags` ask for one.
   */
  readonly hasClusterStores?: boolean;
  /** The directory of the release that makes the fleet's directory and the machines' files. Default: this checkout. */
  readonly madeBy?: string;
  /** The directory of the release that the first hosts' agents run. Default: `installed`. */
  readonly release?: string;
  /** The directory of the installed package, which has today's agents and command. Default: this checkout. */
  readonly installed?: string;
  /** Runs every set-up command in its own process, as the tests of set-up do. Default: only those that need one. */
  readonly spawnSetup?: boolean;
  /** The fleet's clocks start so far back. TLS keeps the real time, and accepts what is issued until skips have caught up with it. */
  readonly daysAgo?: number;
  /** TLS follows the fleet's clocks too, by libfaketime. That of this process cannot, so `host.client` uses plain HTTP. */
  readonly isTlsFaked?: boolean;
  /** More flags for `patina fleet init`. The kit maps port 8600 and /etc/patina to each host's own port and directory. */
  readonly initFlags?: readonly string[];
  /** Extends the running fleet before its machines start. */
  readonly grow?: (fleet: Fleet) => Promise<void>;
  /** Changes of the configuration that `patina fleet add` writes. */
  readonly settings?: (host: Host) => Settings;
}

export interface HostOptions {
  readonly settings?: Settings;
  /** For a router: the worker whose host it shares. */
  readonly on?: Host;
  /** The directory of the release that its agent runs. Default: this checkout. */
  readonly release?: string;
}

/** What `Fleet.resume` needs besides the files. */
export interface StoppedFleet {
  readonly dir: string;
  readonly stoppedAtMs: number;
  readonly firstPort: number;
  /** The cluster of each host, in the order in which the hosts were added. */
  readonly clusters: readonly string[];
}
