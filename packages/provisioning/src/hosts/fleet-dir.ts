/**
 * Reads and writes the fleet directory, in which `patina fleet` keeps everything needed to set up hosts. The directory
 * contains the private keys of the CAs ("authorities"), so it belongs on the operator's workstation, and not on a host
 * with an agent.
 *
 *   fleet.json                 the "plan": the clusters, the checkpoint stores, and the hosts (under `machines`)
 *   choices.json               the rest of the plan: the settings whose defaults differ in a new fleet
 *   checkpoint-key.json        the shared store's key, which signs or encrypts the checkpoints (backups)
 *   environment.json           variables for every agent, such as S3 credentials
 *   stores/<cluster>/          the key and credentials of a cluster's own store
 *   authorities/<cluster>/     the cluster's CA and gossip keys
 *   operator/                  the operator's own certificates, for PATINA_IDENTITY
 *   members/<cluster>/<name>/  each host's certificate, kept so that the host keeps its node id
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { keyFileNameOf, type KeyRing } from "@patina/checkpoint";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, type OwnStore } from "@patina/operator";
import { memberNameOf } from "@patina/security";
import { readJsonFile, removeDurably, writePublic, writeSecret } from "@patina/system";
import { type AuthorityDir, createAuthorityDir, isAuthorityDir, openAuthorityDir } from "../tls/authority-dir.ts";
import { issueClient } from "../tls/client-dir.ts";
import { memberPathsIn } from "../tls/member-dir.ts";
import { readCertificate } from "../tls/read-certificate.ts";
import { AUTHORITY_DAYS } from "../tls/validity.ts";
import type { Variables } from "./environment-file.ts";
import { composeNamesOf, withComposeNames, withoutComposeNames } from "./compose-names.ts";
import { readChoices, writeChoices } from "./fleet-choices.ts";
import { withSharedHostFlag } from "./fleet-growth.ts";
import { type FleetPlan, byCluster, parseSavedPlan, planToSave, apiOf, type FleetHost } from "./fleet-plan.ts";
import { variablesSchema } from "./host-settings.ts";
import { OwnStoreSecrets } from "./own-stores.ts";
import { type PlanSettings, withRegionsAndSettings, emptyPlan, withRegionRetired } from "./plan-changes.ts";
import { repairAndReadStoreKey } from "./store-key-check.ts";
import { StoreKeys } from "./store-keys.ts";

/** What a cluster's hosts receive for their checkpoints. */
interface ClusterStore {
  readonly url: string | undefined;
  readonly key: KeyRing | undefined;
  readonly variables: Variables | undefined;
  /** The names of the key files that the hosts must delete, because they belong to stores that the cluster has left. */
  readonly formerKeyFiles: readonly string[];
}

export class FleetDir {
  readonly dir: string;
  /** The keys of the shared store. */
  readonly keys: StoreKeys;

  constructor(dir: string) {
    this.dir = dir;
    this.keys = new StoreKeys(dir);
  }

  get isNew(): boolean {
    return !existsSync(join(this.dir, "fleet.json"));
  }

  /** The directory of the operator's own certificates. */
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
    const choices = readChoices(this.dir);
    try {
      const plan = { ...parseSavedPlan(document), ...choices };
      // A router on a worker's host has the flag `shares_host`. Stored by 0.4.0 without it, so derive it again.
      const machines = plan.machines.map((it) => withSharedHostFlag(it, plan.machines));
      return { ...plan, machines, register: plan.register && withoutComposeNames(plan.register, composeNamesOf(plan)) };
    } catch (cause) {
      throw new AppError("config-invalid", `${file}: ${messageOf(cause)}`, { cause });
    }
  }

  /** Returns the agents' URLs, the store and the credentials, in the form that commands use to contact the fleet. */
  agents({ withCredentials = true } = {}): Fleet {
    const { regions, machines, checkpoints } = this.read();
    const agentsIn = (cluster: string): FleetAgent[] =>
      machines.filter((each) => each.cluster === cluster).map((each) => ({ name: each.name, api: apiOf(each) }));
    const byRegion = Object.fromEntries(regions.map((region) => [region, agentsIn(region)]));
    const key = existsSync(this.keys.path) ? { checkpoint_key_file: this.keys.path } : {};
    return {
      regions: byRegion,
      global: agentsIn(GLOBAL_CLUSTER),
      checkpoints,
      ...key,
      ownStores: this.#ownStores(withCredentials),
      identity: this.operator,
    };
  }

  #ownStores(withCredentials: boolean): Record<string, OwnStore> | undefined {
    const stores = Object.entries(this.read().own_stores ?? {}).map(([cluster, store]) => {
      const secrets = this.secretsOf(cluster);
      const credentials = withCredentials ? secrets.credentials(store) : undefined;
      return [cluster, { store, keyFile: secrets.keyFile(store), credentials }] as const;
    });
    return stores.length === 0 ? undefined : byCluster(stores);
  }

  /** Returns a cluster's own store, or else the shared one. Throws like `repairAndReadStoreKey` and `variables`. */
  storeOf(cluster: string): ClusterStore {
    const { checkpoints, own_stores: ownStores, cluster_stores: clusterStores } = this.read();
    const url = ownStores?.[cluster];
    if (url === undefined && clusterStores?.url !== undefined)
      throw new AppError("config-invalid", `${cluster} has no store below ${clusterStores.url} yet`, {
        hint: `Run \`patina fleet set-store --region ${cluster}\`.`,
      });
    if (url === undefined)
      return { url: checkpoints, key: this.repairAndReadStoreKey(), variables: this.variables(), formerKeyFiles: [] };
    const secrets = this.secretsOf(cluster);
    const key = secrets.key(url);
    const keyFiles = [...this.keys.namesOnHosts(), ...secrets.keys.namesOnHosts()];
    const formerKeyFiles = keyFiles.filter((name) => name !== keyFileNameOf(key));
    return { url, key, variables: secrets.variables(url, this.variables()), formerKeyFiles };
  }

  secretsOf(cluster: string): OwnStoreSecrets {
    return new OwnStoreSecrets(this.dir, cluster);
  }

  /** Gives a cluster its own store, whose secrets must have been prepared. `store` is a normalised URL. */
  adoptOwnStore(cluster: string, store: string): void {
    const plan = this.read();
    this.write({ ...plan, own_stores: { ...plan.own_stores, [cluster]: store } });
    this.secretsOf(cluster).settle(store);
  }

  /**
   * Saves the plan. If a store key exists, the field `sealed_store` is set to the store's URL. Should the key file go
   * missing later, that field shows that the key was lost, and that the store is not simply unprotected.
   */
  write(plan: FleetPlan): void {
    const sealedStore = existsSync(this.keys.path) ? plan.checkpoints : plan.sealed_store;
    // A command that does not read the choices must not rename the apps when it renews a host.
    const register = plan.register && withComposeNames(plan.register, composeNamesOf(plan));
    writeChoices(this.dir, plan);
    writePublic(
      join(this.dir, "fleet.json"),
      `${JSON.stringify(planToSave({ ...plan, register, sealed_store: sealedStore }), undefined, 2)}\n`,
    );
  }

  /** Makes a new store's key, which was prepared in a separate file, the current key. `store` is a normalised URL. */
  adoptKey(store: string): void {
    this.keys.makePreparedKeyCurrent(store);
    this.write(this.read()); // This updates `sealed_store`.
  }

  /**
   * Returns the shared key, if any. If an earlier command left the key's setup unfinished, this completes it, and
   * so may write to the directory. Throws `sealing-mismatch` if the key is lost, or if the hosts never received it.
   */
  repairAndReadStoreKey(): KeyRing | undefined {
    return repairAndReadStoreKey(this);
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
    return this.setUp(this.planWith(regions, settings));
  }

  /** Saves the plan, after creating the CAs of its new clusters. */
  async setUp(plan: FleetPlan): Promise<FleetPlan> {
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

  async openCa(cluster: string): Promise<AuthorityDir> {
    return openAuthorityDir(this.authorityDir(cluster));
  }

  trustedCaPem(cluster: string): string {
    return readFileSync(join(this.authorityDir(cluster), "ca.crt"), "utf8");
  }

  /**
   * Issues the operator's client certificate, with the same lifetime as a CA. A shorter lifetime would add no
   * protection, because whoever can read the operator's key can also read the CA's key in this directory.
   */
  async renewOperatorCertificate(cluster: string): Promise<void> {
    await issueClient(this.operator, await this.openCa(cluster), {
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

  /** A host that is later added under this name becomes a new node. */
  deleteHostCredentials(machine: FleetHost): void {
    removeDurably(this.memberDir(machine));
  }

  authorityDir(cluster: string): string {
    return join(this.dir, "authorities", cluster);
  }

  /**
   * Creates a cluster's CA and operator certificate if necessary. `isListed` means that the saved plan has the cluster.
   * `init` saves the plan last, so a listed cluster is fully set up. For an unlisted cluster, an interrupted `init` may
   * have created the CA, but not the operator certificate.
   */
  async #ensureAuthority(cluster: string, isListed: boolean): Promise<void> {
    const dir = this.authorityDir(cluster);
    if (isAuthorityDir(dir)) {
      const isSetUp = isListed || existsSync(join(this.operator, `${cluster}.crt`));
      if (isSetUp) return;
    } else {
      await createAuthorityDir(dir, { cluster, days: AUTHORITY_DAYS, replace: false });
    }
    await this.renewOperatorCertificate(cluster);
  }
}
