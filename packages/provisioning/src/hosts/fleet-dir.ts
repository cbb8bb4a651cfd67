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
import { formatAddress } from "@patina/endpoints";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, isSameStore } from "@patina/operator";
import { checkpointConfigSchema } from "@patina/backup";
import { memberNameOf } from "@patina/security";
import { readJsonFile, removeDurably, writePublic, writeSecret } from "@patina/system";
import { z } from "zod";
import { type AuthorityDir, createAuthorityDir, isAuthorityDir, openAuthorityDir } from "../tls/authority-dir.js";
import { issueClient } from "../tls/client-dir.js";
import { memberPathsIn } from "../tls/member-dir.js";
import { readCertificate } from "../tls/read-certificate.js";
import { AUTHORITY_DAYS } from "../tls/validity.js";
import type { Variables } from "./environment-file.js";
import { checkStandalone, havePortConflict, withSharedHostFlag } from "./fleet-growth.js";
import { variablesSchema } from "./host-settings.js";
import { StoreKeys } from "./store-keys.js";

export const CLUSTER_NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;

const machine = z.object({
  cluster: z.string(),
  /** The host's name, which is unique in its cluster. In a region, this is the worker name. */
  name: z.string(),
  /** The DNS name or IP address at which other hosts reach this host. */
  address: z.string(),
  /** The URL of the host's API, if its configuration was changed to another port. */
  api: z.url().optional(),
  /** Set for a router that shares a worker's host, and therefore uses different ports and its own Unix user. */
  shares_host: z.literal(true).optional(),
  /**
   * Set for a router whose configuration includes its name. A router added by 0.4.0 stays unnamed, because it may own
   * rows under its node id.
   */
  named: z.literal(true).optional(),
  /** Whether this worker issues certificates to hosts that enrol. */
  signer: z.boolean().optional(),
  /** The lifetime of the host's certificates, if it differs from the default. */
  days: z.number().positive().optional(),
});

export const planSchema = z.object({
  regions: z.array(z.string()),
  /** The retired regions, whose CA certificates the routers must delete. */
  retired: z.array(z.string()).default([]),
  /** The hosts of retired regions. They are listed again if their region is added back. */
  retired_machines: z.array(machine).optional(),
  locations: z.record(z.string(), z.object({ lat: z.number(), lon: z.number() })).default({}),
  checkpoints: z.string().optional(),
  /**
   * The URL of the store for which this directory has had a key, so that a lost key file is noticed. Commands of 0.4.0
   * drop this field.
   */
  sealed_store: z.string().optional(),
  /** Which checkpoints the agents delete. */
  retention: checkpointConfigSchema.shape.retention.unwrap().optional(),
  /**
   * Whether `operate` tokens must be signed. Fleets created by earlier releases lack this setting, because they have
   * unsigned tokens.
   */
  signed_operators: z.boolean().optional(),
  /** Set if the operator has declared that the fleet is a single region without routers. */
  standalone: z.boolean().optional(),
  /** Regions that ran before the fleet had routers. */
  existing_regions: z.array(z.string()).optional(),
  /** Where workers answer DNS queries: `HOST:PORT`, or a port on all addresses. */
  dns: z.string().optional(),
  /** The flags of each worker's registrar. */
  register: z.string().optional(),
  machines: z.array(machine),
});

export type FleetHost = z.infer<typeof machine>;
export type FleetPlan = z.infer<typeof planSchema>;

/** Settings that are left out stay as they are. `false` removes one. */
type Settings = Pick<FleetPlan, "checkpoints" | "retention" | "locations" | "standalone"> &
  Partial<Readonly<Record<"dns" | "register", string | false | undefined>>>;

const PORTS = { gossip: 7946, api: 8080 };
const SHARING_ROUTER_PORTS = { gossip: 7947, api: 8081 };
export const AGENT_PORTS = [PORTS, SHARING_ROUTER_PORTS].flatMap(({ gossip, api }) => [gossip, api]);

export function portsOf({ shares_host: isSharing }: Pick<FleetHost, "shares_host">): typeof PORTS {
  return isSharing === true ? SHARING_ROUTER_PORTS : PORTS;
}

export function apiOf(host: Pick<FleetHost, "address" | "api" | "shares_host">): string {
  return host.api ?? `https://${formatAddress(host.address, portsOf(host).api)}`;
}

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

  /** Throws `fleet-unknown` before `patina fleet init`, `config-invalid` for a damaged file, and `region-unknown` without this cluster. */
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
      // `shares_host` is derived again, because commands of 0.4.0 drop it when they rewrite the file.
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
   * Saves the plan. It also records whether the store has a key, so that `storeKey` can tell a lost key from a store
   * that never had one.
   */
  write(plan: FleetPlan): void {
    const sealedStore = existsSync(this.keys.path) ? plan.checkpoints : plan.sealed_store;
    writePublic(
      join(this.dir, "fleet.json"),
      `${JSON.stringify({ ...plan, sealed_store: sealedStore }, undefined, 2)}\n`,
    );
  }

  /** Makes the key that was prepared for `store` the current key. The URL must be normalised. */
  adoptKey(store: string): void {
    this.keys.adopt(store);
    this.write(this.read());
  }

  /**
   * Returns the checkpoint key to put in join bundles, or undefined if the store has none. Throws `sealing-mismatch` if
   * the store should have a key that is missing or was never adopted, because hosts would then write unprotected
   * checkpoints.
   */
  storeKey(): KeyRing | undefined {
    const { checkpoints, sealed_store: sealedStore, machines, retired_machines: retired = [] } = this.read();
    if (checkpoints === undefined) return undefined;
    const { url: store } = openObjectStore(checkpoints);
    const currentKey = this.keys.present();
    const preparedKey = this.keys.prepared(store);
    // `names` stays the same when a key is rotated, so a difference means that the prepared key was never adopted.
    if (preparedKey !== undefined && preparedKey.names !== currentKey?.names) {
      if (machines.length + retired.length > 0) throw unadoptedKey(this, checkpoints, this.keys.pathFor(store));
      this.adoptKey(store); // `fleet init` was interrupted, and no host uses the store yet.
      return preparedKey;
    }
    const isRecorded = isSameStore(sealedStore, checkpoints);
    if (currentKey !== undefined && !isRecorded) this.write(this.read()); // Version 0.4.0 does not record it.
    // Having no key is fine, unless the plan records that this store had one.
    if (currentKey !== undefined || !isRecorded) return currentKey;
    throw new AppError("sealing-mismatch", `${this.keys.path} is missing, and it is the key of ${store}`, {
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
  async init(regions: readonly string[], settings: Settings): Promise<FleetPlan> {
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
  planWith(
    regions: readonly string[],
    { checkpoints, retention, locations, standalone, dns, register }: Settings,
  ): FleetPlan {
    const before: FleetPlan = this.isNew
      ? { regions: [], retired: [], locations: {}, signed_operators: true, machines: [] }
      : this.read();
    const allRegions = [...new Set([...before.regions, ...regions])];
    // The hosts of a retired region return with their region, except those whose ports another agent has taken since.
    const { retired_machines: retiredHosts = [], ...kept } = before;
    const isBack = (it: FleetHost): boolean => allRegions.includes(it.cluster);
    const isFree = (back: FleetHost): boolean => !before.machines.some((it) => havePortConflict(it, back));
    const stillRetired = retiredHosts.filter((it) => !isBack(it));
    const plan = {
      ...kept,
      machines: [...before.machines, ...retiredHosts.filter((it) => isBack(it) && isFree(it))],
      ...(stillRetired.length === 0 ? {} : { retired_machines: stillRetired }),
      regions: allRegions,
      retired: before.retired.filter((region) => !allRegions.includes(region)),
      locations: { ...before.locations, ...locations },
      checkpoints: checkpoints ?? before.checkpoints,
      retention: retention ?? before.retention,
      standalone: standalone ?? before.standalone,
      dns: dns === false ? undefined : (dns ?? before.dns),
      register: register === false ? undefined : (register ?? before.register),
    };
    checkStandalone(plan, before.standalone === true);
    return plan;
  }

  /** Retires a region. Its keys and hosts stay in the directory, so that `init` can bring it back. */
  retire(region: string): FleetPlan {
    const before = this.read(region);
    const plan = {
      ...before,
      regions: before.regions.filter((each) => each !== region),
      retired: [...before.retired, region],
      standalone: undefined,
      existing_regions: before.existing_regions?.filter((each) => each !== region),
      machines: before.machines.filter(({ cluster }) => cluster !== region),
      retired_machines: [...(before.retired_machines ?? []), ...before.machines.filter((it) => it.cluster === region)],
    };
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
