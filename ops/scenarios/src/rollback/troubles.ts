/** Chooses the workers that cannot take their turn, causes their trouble, and repairs it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must, rendezvous } from "@patina/base";
import type { Host } from "@patina/testkit";
import { NEAR } from "../single-faults/cases.ts";
import type { Stage } from "../single-faults/stage.ts";

export const TROUBLE_NAMES = ["full-disk", "full-disks", "old-secret", "dead-host"] as const;
export type TroubleName = (typeof TROUBLE_NAMES)[number];
export const POSITIONS = ["first", "second", "last"] as const;

/** Its only row belongs to the troubled worker and has no lease, so its health shows what the region thinks of that host. */
export const WITNESS_APP = "witness";
/** Enough to serve and to write, but a restore needs the checkpoint's size plus 64 MiB. */
const FREE_MEGABYTES = 60;
const CREDENTIALS_VARIABLE = "AWS_SHARED_CREDENTIALS_FILE";

export interface TroubleOrder {
  readonly name: TroubleName;
  readonly position: (typeof POSITIONS)[number];
}

export class TroubledRegion {
  readonly name: TroubleName;
  /** The workers, in the order of their turns. */
  readonly line: readonly Host[];
  readonly troubled: readonly Host[];
  readonly healthy: readonly Host[];
  readonly #stage: Stage;

  private constructor(stage: Stage, { name, position }: TroubleOrder, line: readonly Host[]) {
    this.#stage = stage;
    this.name = name;
    this.line = line;
    this.troubled = line.filter((_, at) => name === "full-disks" || POSITIONS[at] === position);
    this.healthy = line.filter((host) => !this.troubled.includes(host));
  }

  /** The agents take their turns in the reverse order of the publisher's election. */
  static async choose(stage: Stage, order: TroubleOrder): Promise<TroubledRegion> {
    const workers = stage.fleet.hosts(NEAR);
    const byNode = new Map(await Promise.all(workers.map(async (it) => [(await it.digest()).node, it] as const)));
    const line = rendezvous("border", [...byNode.keys()]).map((node) => must(byNode.get(node), "a worker"));
    const region = new TroubledRegion(stage, order, line.toReversed());
    stage.say(`the line is ${namesOf(region.line).join(", ")}; in trouble: ${namesOf(region.troubled).join(", ")}`);
    return region;
  }

  /** The troubled workers whose agents keep running. */
  get impaired(): readonly Host[] {
    return this.name === "dead-host" ? [] : this.troubled;
  }

  /** The worker that dies in its turn. */
  get doomed(): Host | undefined {
    return this.name === "dead-host" ? this.troubled[0] : undefined;
  }

  async addWitnessRow(): Promise<void> {
    if (this.doomed === undefined) return;
    const { client, name, ip } = this.doomed;
    const body = [{ id: WITNESS_APP, app: WITNESS_APP, worker: name, state: "started", address: `${ip}:80` }];
    await client.request("/v1/tables/machines/rows", { method: "PUT", body });
  }

  /** Causes what is already wrong before the rollback. */
  async cause(): Promise<void> {
    for (const host of this.impaired) {
      if (this.name === "old-secret") await restartWithCredentials(host, outdatedCredentialsFor(host));
      else host.fillDisk(FREE_MEGABYTES);
    }
  }

  /** Does what an operator would do, and does not wait for the restore. */
  async repair(): Promise<void> {
    for (const host of this.troubled) {
      if (this.name === "dead-host") await this.#stage.boot(host);
      else if (this.name === "old-secret") await restartWithCredentials(host, currentCredentials());
      else host.freeDisk();
    }
  }
}

export function namesOf(hosts: readonly Host[]): string[] {
  return hosts.map(({ name }) => name);
}

/** The file that the kit has written for its MinIO. */
function currentCredentials(): string {
  return must(process.env[CREDENTIALS_VARIABLE], "the credentials of MinIO");
}

function outdatedCredentialsFor({ dir }: Host): string {
  const file = join(dir, "outdated-credentials");
  const current = readFileSync(currentCredentials(), "utf8");
  writeFileSync(file, current.replaceAll(/^(aws_secret_access_key = ).*/gm, "$1outdated"));
  return file;
}

async function restartWithCredentials(host: Host, file: string): Promise<void> {
  host.env = { ...host.env, [CREDENTIALS_VARIABLE]: file };
  await host.restart();
}
