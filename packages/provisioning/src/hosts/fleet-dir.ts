/**
 * Reads and writes the fleet directory, in which `patina fleet` keeps everything needed to set up hosts. It contains
 * the private keys of the CAs ("authorities"), so it belongs on the operator's workstation, and not on a host with an
 * agent. The content of `fleet.json` is called the plan. Its released key `machines` lists hosts, not instances of
 * apps.
 *
 *   fleet.json                 the clusters, the checkpoint store and the hosts
 *   checkpoint-key.json        the key of that store: see store-keys.ts
 *   environment.json           variables for every agent, such as S3 credentials
 *   authorities/<cluster>/     the cluster's CA: see authority-dir.ts
 *   operator/                  the operator's own certificates, for PATINA_IDENTITY
 *   members/<cluster>/<name>/  each host's certificate, kept so that the host keeps its node id
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { type KeyRing, openObjectStore } from "@patina/checkpoint";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, isSameStore } from "@patina/operator";
import { memberNameOf } from "@patina/security";
import { readJsonFile, removeDurably, writePublic, writeSecret } from "@patina/system";
import { type AuthorityDir, createAuthorityDir, isAuthorityDir, openAuthorityDir } from "../tls/authority-dir.js";
import { issueClient } from "../tls/client-dir.js";
import { memberPathsIn } from "../tls/member-dir.js";
import { readCertificate } from "../tls/read-certificate.js";
import { AUTHORITY_DAYS } from "../tls/validity.js";
import type { Variables } from "./environment-file.js";
import { withSharedHostFlag } from "./fleet-growth.js";
import { type FleetPlan, planSchema, apiOf, type FleetHost } from "./fleet-plan.js";
import { variablesSchema } from "./host-settings.js";
import { type PlanSettings, withRegionsAndSettings, emptyPlan, withRegionRetired } from "./plan-changes.js";
import { StoreKeys } from "./store-keys.js";

export class FleetDir {
  readonly dir: string;
  readonly keys: StoreKeys;

  constructor(dir: string) {
    this.dir = dir;
    this.keys = new StoreKeys(dir);
  }

  get isNew(): boolean {
    return !existsSync(join(this.dir, "fleet.json"));
  }

  get operator(): string {
    return join(this.dir, "operator");
  }

  /**
   * Reads the plan. Throws `fleet-unknown` before `patina fleet init`, `config-invalid` for a damaged file, and
   * `region-unknown` if the fleet lacks this cluster.
   */
  read(cluster: string = GLOBAL_CLUSTER): FleetPlan {
    const plan = this.#readFile();
    if (cluster === GLOBAL_CLUSTER || plan.regions.includes(cluster)) return plan;
    throw new AppError("region-unknown", `the fleet in ${this.dir} has no region ${cluster}`, {
      hint: `It has ${plan.regions.join(", ")}. \`patina region add --region ${cluster}\` adds it.`,
    });
  }

  #readFile(): FleetPlan {
    const file = join(this.dir, "fleet.json");
    if (!existsSync(file)) {
      throw new AppError("fleet-unknown", `there is no fleet in ${this.dir}`, {
        hint: "Run `patina fleet init --region REGION` first, or name its directory with --dir.",
      });
    }
    const document = readJsonFile(file, { code: "config-invalid" });
    try {
      const plan = planSchema.parse(document);
      // Flag each router that shares a worker's host again, because version 0.4.0 drops the flag from the file.
      return { ...plan, machines: plan.machines.map((it) => withSharedHostFlag(it, plan.machines)) };
    } catch (cause) {
      throw new AppError("config-invalid", `${file}: ${messageOf(cause)}`, { cause });
    }
  }

  /** Returns the agents' URLs, the store and the credentials, in the form that commands use to contact the fleet. */
  agents(): Fleet {
    const { regions, machines, checkpoints } = this.read();
    const agentsIn = (cluster: string): FleetAgent[] =>
      machines.filter((each) => each.cluster === cluster).map((each) => ({ name: each.name, api: apiOf(each) }));
    const byRegion = Object.fromEntries(regions.map((region) => [region, agentsIn(region)]));
    const key = existsSync(this.keys.path) ? { checkpoint_key_file: this.keys.path } : {};
    return { regions: byRegion, global: agentsIn(GLOBAL_CLUSTER), checkpoints, ...key, identity: this.operator };
  }

  /**
   * Saves the plan. If there is a checkpoint key, the store's URL is also copied to `sealed_store`, so that `storeKey`
   * can tell a lost key from a store that never had one.
   */
  write(plan: FleetPlan): void {
    const sealedStore = existsSync(this.keys.path) ? plan.checkpoints : plan.sealed_store;
    writePublic(
      join(this.dir, "fleet.json"),
      `${JSON.stringify({ ...plan, sealed_store: sealedStore }, undefined, 2)}\n`,
    );
  }

  /**
   * A new store's key is first "prepared" in a file of its own. This "adopts" it as the current key. The URL must be
   * normalised.
   */
  adoptKey(store: string): void {
    this.keys.adopt(store);
    this.#recordKeyInPlan();
  }

  /** Saving the unchanged plan is enough, because `write` sets `sealed_store` if there is a key. */
  #recordKeyInPlan(): void {
    this.write(this.read());
  }

  /**
   * Repairs what an interrupted or older command has left undone, which may write to the directory, and then returns
   * the key that protects the store's checkpoints (backups). Returns undefined if the store has no key. Throws
   * `sealing-mismatch` if the key is lost or never reached the hosts, which would then write unprotected checkpoints.
   */
  storeKey(): KeyRing | undefined {
    const plan = this.read();
    const { checkpoints: configuredUrl } = plan;
    if (configuredUrl === undefined) return undefined;
    const { url: store } = openObjectStore(configuredUrl);
    const currentKey = this.keys.present();
    const preparedKey = this.keys.prepared(store);
    if (preparedKey !== undefined && !isAdopted(preparedKey, currentKey)) {
      this.#finishInterruptedAdoption(plan, configuredUrl, store);
      return preparedKey;
    }
    const planRecordsKey = isSameStore(plan.sealed_store, configuredUrl);
    const hasKey = currentKey !== undefined;
    if (planRecordsKey && !hasKey) throw this.#lostKeyError(store);
    if (hasKey && !planRecordsKey) this.#recordKeyInPlan(); // Version 0.4.0 does not record the key.
    return currentKey;
  }

  /** Adopts the key that an interrupted `fleet init` has prepared. Throws if any host may have used the store. */
  #finishInterruptedAdoption(plan: FleetPlan, configuredUrl: string, normalisedUrl: string): void {
    const { machines: hosts, retired_machines: retiredHosts = [] } = plan;
    const hasHadHosts = hosts.length + retiredHosts.length > 0;
    if (hasHadHosts) throw unadoptedKey(this, configuredUrl, this.keys.pathFor(normalisedUrl));
    this.adoptKey(normalisedUrl);
  }

  #lostKeyError(store: string): AppError {
    return new AppError("sealing-mismatch", `${this.keys.path} is missing, and it is the key of ${store}`, {
      hint: `Copy it back from your backup, or from a host's checkpoint-*.json. To go on without a key, delete the line "sealed_store" in ${join(this.dir, "fleet.json")}.`,
    });
  }

  /**
   * Returns the variables saved by `fleet init --env`, or undefined if there have never been any. Throws
   * `config-invalid` for a damaged file.
   */
  variables(): Variables | undefined {
    const file = join(this.dir, "environment.json");
    if (!existsSync(file)) return undefined;
    const { data } = variablesSchema.safeParse(readJsonFile(file, { code: "config-invalid" }));
    if (data !== undefined) return data;
    throw new AppError("config-invalid", `${file} does not map names to values`, {
      hint: "Delete it, and run `patina fleet init --env NAME` again.",
    });
  }

  writeVariables(variables: Variables): void {
    writeSecret(join(this.dir, "environment.json"), `${JSON.stringify(variables, undefined, 2)}\n`);
  }

  /** Applies the settings and adds any missing regions. Existing regions and keys are kept. */
  async init(regions: readonly string[], settings: PlanSettings): Promise<FleetPlan> {
    const plan = this.planWith(regions, settings);
    const listedClusters = this.isNew ? [] : [GLOBAL_CLUSTER, ...this.read().regions];
    for (const cluster of [GLOBAL_CLUSTER, ...plan.regions])
      await this.#ensureAuthority(cluster, listedClusters.includes(cluster));
    this.write(plan);
    return plan;
  }

  /**
   * Returns the plan that `init` would write. Throws `bad-request` if it is standalone but has routers or several
   * regions.
   */
  planWith(regions: readonly string[], settings: PlanSettings): FleetPlan {
    return withRegionsAndSettings(this.isNew ? emptyPlan() : this.read(), regions, settings);
  }

  /** Retires a region. Its keys and hosts stay in the directory, so that `init` can bring it back. */
  retire(region: string): FleetPlan {
    const plan = withRegionRetired(this.read(region), region);
    this.write(plan);
    return plan;
  }

  async authority(cluster: string): Promise<AuthorityDir> {
    return openAuthorityDir(this.authorityDir(cluster));
  }

  /** Returns a cluster's trusted CA certificates, as PEM. */
  trusted(cluster: string): string {
    return readFileSync(join(this.authorityDir(cluster), "ca.crt"), "utf8");
  }

  /**
   * Issues the operator's client certificate for as long as the CA is valid. Its key is stored beside the CA's key, so
   * a shorter lifetime would add no protection.
   */
  async renewOperator(cluster: string): Promise<void> {
    await issueClient(this.operator, await this.authority(cluster), {
      name: "operator",
      right: "operate",
      days: AUTHORITY_DAYS,
    });
  }

  memberDir({ cluster, name }: FleetHost): string {
    return join(this.dir, "members", cluster, name);
  }

  /** Returns the node id in the host's certificate, or undefined if the certificate is missing. */
  nodeOf(machine: FleetHost): string | undefined {
    const { cert } = memberPathsIn(this.memberDir(machine));
    return existsSync(cert) ? memberNameOf(readCertificate(readFileSync(cert, "utf8"), cert))?.node : undefined;
  }

  /** Deletes the host's certificate and key. A host that is later added under this name becomes a new node. */
  forgetKey(machine: FleetHost): void {
    removeDurably(this.memberDir(machine));
  }

  authorityDir(cluster: string): string {
    return join(this.dir, "authorities", cluster);
  }

  /**
   * Creates a cluster's CA and operator certificate if necessary. An interrupted `init` may have created only the CA,
   * for a cluster that the plan does not list yet.
   */
  async #ensureAuthority(cluster: string, isListed: boolean): Promise<void> {
    const dir = this.authorityDir(cluster);
    if (!isAuthorityDir(dir)) await createAuthorityDir(dir, { cluster, days: AUTHORITY_DAYS, replace: false });
    else if (isListed || existsSync(join(this.operator, `${cluster}.crt`))) return;
    await this.renewOperator(cluster);
  }
}

/**
 * Whether the prepared key has become the current one, which may have been rotated since. Only `names` is compared. It
 * is not a list, but the one secret string in a key ring that no rotation changes.
 */
function isAdopted(preparedKey: KeyRing, currentKey: KeyRing | undefined): boolean {
  return preparedKey.names === currentKey?.names;
}

/**
 * The error for a key that was prepared but never made current. The directory does not show whether hosts have written
 * unprotected checkpoints since, so the operator has to decide how to continue.
 */
function unadoptedKey({ dir }: FleetDir, url: string, path: string): AppError {
  const moveTo = (store: string): string => `patina fleet move-store --dir ${dir} ${store}`;
  return new AppError(
    "sealing-mismatch",
    `an interrupted command made the key ${path} for ${url}, but no host has received it`,
    {
      hint: `If that was a move, finish it: \`${moveTo(`'${url}'`)}\`. If it was \`fleet init\`, the hosts write plain checkpoints: encrypt them with \`${moveTo("NEW-URL")} --encrypt\`, or delete that key file to leave them plain.`,
    },
  );
}
