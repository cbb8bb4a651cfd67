/**
 * One cluster with configurations that are written by hand: secured gossip, an open API, and rows without owners. It is for scenarios
 * and benchmarks of replication, whose clients write any row at any agent.
 */
import { writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { must } from "@patina/base";
import type { Role } from "@patina/security";
import { stringify } from "smol-toml";
import { untilJoined } from "../processes/agreement.js";
import { ClusterAuthority } from "./authority.js";
import { Member } from "./member.js";
import type { Places } from "./places.js";

const NAMES: Readonly<Record<Role, string>> = { regional: "iad", global: "global" };
const SEEDS = 3;
const STARTS_AT_ONCE = 10;

export interface ClusterOptions {
  /** True if the members take checkpoints, to a directory beside their own. */
  readonly takesCheckpoints?: boolean;
  /** The tier of the members. Default: `regional`. */
  readonly role?: Role;
  /** The place of the first member, if others are taken. */
  readonly firstPlace?: number;
  /** Further sections of each member's configuration. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** The directory of an earlier release that the members run. */
  readonly release?: string | undefined;
}

interface Setup extends ClusterOptions {
  readonly places: Places;
  readonly dir: string;
  readonly seeds: readonly string[];
}

export class Cluster {
  readonly members: Member[] = [];
  readonly authority: ClusterAuthority;
  readonly #setup: Setup;

  private constructor(authority: ClusterAuthority, setup: Setup) {
    this.authority = authority;
    this.#setup = setup;
  }

  /** Writes the files of all members, without starting them. */
  static async create(places: Places, size: number, dir: string, options: ClusterOptions = {}): Promise<Cluster> {
    const { role = "regional", firstPlace = 0 } = options;
    const seeds = Array.from({ length: Math.min(SEEDS, size) }, (_, n) => places.gossipOf(firstPlace + n));
    const cluster = new Cluster(await ClusterAuthority.create(NAMES[role]), { ...options, places, dir, seeds });
    for (let n = 0; n < size; n++) await cluster.add();
    return cluster;
  }

  /** Writes the files of a member with a new node id, at the next place. */
  async add(): Promise<Member> {
    const { places, dir, seeds, takesCheckpoints = false, role = "regional", firstPlace = 0, release } = this.#setup;
    const port = firstPlace + this.members.length;
    const [name, api] = [`${NAMES[role]}-${this.members.length + 1}`, places.apiOf(port)];
    const home = join(dir, name);
    await mkdir(home);
    const config = {
      node_dir: join(home, "disk", "node"), // A scenario may mount a disk at `disk`.
      worker: name,
      cluster: { name: NAMES[role] },
      gossip: { address: places.gossipOf(port), seeds, ...(await this.authority.issue(join(home, "tls"), role)) },
      api: { address: api },
      query: { readers: 1 },
      ...(takesCheckpoints ? { checkpoint: { store: pathToFileURL(join(dir, "checkpoints")).href } } : {}),
      ...this.#setup.config,
    };
    writeFileSync(join(home, "agent.toml"), stringify(config));
    const within = places.within(port);
    const member = new Member({ name, role, port, dir: home, api: `http://${api}`, within, release });
    this.members.push(member);
    return member;
  }

  member(index: number): Member {
    return must(this.members[index], "a member of the cluster");
  }

  others(than: Member): Member[] {
    return this.members.filter((member) => member !== than);
  }

  get running(): Member[] {
    return this.members.filter(({ isRunning }) => isRunning);
  }

  /** Starts the members in groups that two cores can start in time, then waits until each sees all others alive. */
  async start(): Promise<void> {
    for (let first = 0; first < this.members.length; first += STARTS_AT_ONCE) {
      const wave = this.members.slice(first, first + STARTS_AT_ONCE);

      await Promise.all(wave.map((member) => member.start()));
    }
    await untilJoined(this.members);
  }
}
