/** Chooses the workers that cannot switch to the restored data, causes their trouble, and repairs it. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import type { Environment, Host } from "@patina/testkit";
import { APP_HOST, NEAR } from "../single-faults/cases.ts";
import type { Stage } from "../single-faults/stage.ts";

export const TROUBLE_NAMES = [
  "dead-host",
  "frozen-host",
  "full-disk",
  "old-secret",
  "full-disks",
  "failed-reopening",
] as const;
export type TroubleName = (typeof TROUBLE_NAMES)[number];

/** Its only row belongs to the troubled worker and has no lease, so its health shows what the region thinks of that host. */
export const WITNESS_APP = "witness";
/** Enough to serve and to write, but a restore needs the checkpoint's size plus 64 MiB. */
const FREE_MEGABYTES = 60;
const CREDENTIALS_VARIABLE = "AWS_SHARED_CREDENTIALS_FILE";
const DAMAGING_DISK = new URL("./damaging-disk.preload.ts", import.meta.url);

/** Whether the troubled agent stops responding, rather than serving on. */
export function isSilencing(name: TroubleName): boolean {
  return name === "dead-host" || name === "frozen-host";
}

export class TroubledRegion {
  readonly name: TroubleName;
  readonly troubled: readonly Host[];
  readonly healthy: readonly Host[];
  readonly #stage: Stage;

  constructor(stage: Stage, name: TroubleName) {
    const workers = stage.fleet.hosts(NEAR);
    const strikesAll = name === "full-disks" || name === "failed-reopening";
    this.#stage = stage;
    this.name = name;
    this.troubled = workers.filter((it) => strikesAll || it.name === APP_HOST);
    this.healthy = workers.filter((it) => !this.troubled.includes(it));
  }

  /** The worker that dies or freezes while the command runs. */
  get doomed(): Host | undefined {
    return isSilencing(this.name) ? this.troubled[0] : undefined;
  }

  async addWitnessRow(): Promise<void> {
    if (this.doomed === undefined) return;
    const { client, name, ip } = this.doomed;
    const body = [{ id: WITNESS_APP, app: WITNESS_APP, worker: name, state: "started", address: `${ip}:80` }];
    await client.request("/v1/tables/machines/rows", { method: "PUT", body });
  }

  /** Causes what is already wrong before the rollback. */
  async cause(): Promise<void> {
    for (const host of this.troubled) {
      if (this.name === "old-secret") await restartWith(host, { [CREDENTIALS_VARIABLE]: outdatedCredentialsFor(host) });
      if (this.name === "failed-reopening") await restartOnDamagingDisk(host);
      if (this.name === "full-disk" || this.name === "full-disks") host.fillDisk(FREE_MEGABYTES);
    }
  }

  /** Does what an operator would do, and does not wait for the restore. */
  async repair(): Promise<void> {
    for (const host of this.troubled) {
      if (this.name === "dead-host") await this.#stage.boot(host);
      else if (this.name === "frozen-host") host.thaw();
      else if (this.name === "old-secret") await restartWith(host, { [CREDENTIALS_VARIABLE]: currentCredentials() });
      else if (this.name === "failed-reopening") rmSync(faultFileOf(host));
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

function faultFileOf({ dir }: Host): string {
  return join(dir, "damaging-disk");
}

async function restartOnDamagingDisk(host: Host): Promise<void> {
  writeFileSync(faultFileOf(host), "");
  const NODE_OPTIONS = `${host.env["NODE_OPTIONS"] ?? ""} --import=${DAMAGING_DISK.href}`;
  await restartWith(host, { NODE_OPTIONS, DAMAGING_DISK_FILE: faultFileOf(host) });
}

async function restartWith(host: Host, env: Environment): Promise<void> {
  host.env = { ...host.env, ...env };
  await host.restart();
}
