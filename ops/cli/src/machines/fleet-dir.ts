/**
 * The operator's directory of a fleet, which `patina fleet` keeps. It has the authorities' keys, so it belongs on no machine with an agent.
 *
 *   fleet.json               the clusters, the checkpoint store and the machines
 *   authorities/<cluster>/   see authority-dir.ts
 *   operator/                the operator's own certificates, for PATINA_IDENTITY
 *   members/<cluster>/<name>/  the certificate of each machine, kept so that it stays the same node
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { readJsonFile } from "@patina/system";
import { z } from "zod";
import { GLOBAL_CLUSTER } from "../fleet/fleet-file.js";
import { type AuthorityDir, createAuthorityDir, isAuthorityDir, openAuthorityDir } from "../tls/authority-dir.js";
import { issueClient } from "../tls/client-dir.js";
import { writePublic } from "../tls/durable-files.js";
import { AUTHORITY_DAYS, MEMBER_DAYS } from "../tls/validity.js";

export const CLUSTER_NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;

const machine = z.object({
  cluster: z.string(),
  /** Unique in its cluster. The worker's name in a region. */
  name: z.string(),
  /** A DNS name or an IP address, as all other machines reach it. */
  address: z.string(),
});

const planSchema = z.object({
  regions: z.array(z.string()),
  checkpoints: z.string().optional(),
  machines: z.array(machine),
});

export type Machine = z.infer<typeof machine>;
export type FleetPlan = z.infer<typeof planSchema>;

export class FleetDir {
  readonly dir: string;

  constructor(dir: string) {
    this.dir = dir;
  }

  get operator(): string {
    return join(this.dir, "operator");
  }

  /** Throws `fleet-unknown` if `patina fleet init` has not made the directory, and `config-invalid` if its file is damaged. */
  read(): FleetPlan {
    const file = join(this.dir, "fleet.json");
    if (!existsSync(file)) {
      throw new AppError("fleet-unknown", `there is no fleet in ${this.dir}`, {
        hint: "Run `patina fleet init` first, or name its directory with --dir.",
      });
    }
    const document = readJsonFile(file, { code: "config-invalid" });
    try {
      return planSchema.parse(document);
    } catch (cause) {
      throw new AppError("config-invalid", `${file}: ${messageOf(cause)}`, { cause });
    }
  }

  write(plan: FleetPlan): void {
    writePublic(join(this.dir, "fleet.json"), `${JSON.stringify(plan, undefined, 2)}\n`);
  }

  /** Adds the regions that are missing. The others, and all keys, stay as they are. */
  async init(regions: readonly string[], checkpoints: string | undefined): Promise<FleetPlan> {
    const isNew = !existsSync(join(this.dir, "fleet.json"));
    const before: FleetPlan = isNew ? { regions: [], machines: [] } : this.read();
    const all = [...new Set([...before.regions, ...regions])];
    for (const cluster of [GLOBAL_CLUSTER, ...all]) await this.#ensureAuthority(cluster);
    const store = checkpoints ?? before.checkpoints;
    const plan = { ...before, regions: all, ...(store === undefined ? {} : { checkpoints: store }) };
    this.write(plan);
    return plan;
  }

  async authority(cluster: string): Promise<AuthorityDir> {
    return openAuthorityDir(this.#authorityOf(cluster));
  }

  memberDir({ cluster, name }: Machine): string {
    return join(this.dir, "members", cluster, name);
  }

  #authorityOf(cluster: string): string {
    return join(this.dir, "authorities", cluster);
  }

  async #ensureAuthority(cluster: string): Promise<void> {
    const dir = this.#authorityOf(cluster);
    if (isAuthorityDir(dir)) return;
    const authority = await createAuthorityDir(dir, { cluster, days: AUTHORITY_DAYS, replace: false });
    await issueClient(this.operator, authority, { name: "operator", right: "operate", days: MEMBER_DAYS });
  }
}
