/**
 * Keeps the secrets of a cluster's own checkpoint store, in `stores/CLUSTER/` of the fleet directory. Such a store
 * always has its own key, so a missing key file means that the key is lost.
 *
 *   checkpoint-key.json          the key, beside the other files of `StoreKeys`
 *   credentials.json             the S3 access key, by store URL, since a move needs two
 *   uses-fleet-credentials.json  the URLs of the stores that follow the credentials of `fleet init --env` instead
 *
 * The secrets of a new store are saved first, under its URL. The plan then switches to the URL, key and credentials in
 * one write, so an interruption cannot pair a store with another store's secrets.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { s3CredentialsSchema } from "@patina/backup";
import { AppError } from "@patina/base";
import type { KeyRing, S3Credentials } from "@patina/checkpoint";
import { GLOBAL_CLUSTER, placeOfStore } from "@patina/operator";
import { readJsonFile, readTextFile, removeDurably, writeSecret } from "@patina/system";
import { z } from "zod";
import { clustersBelow, isClusterStore } from "./cluster-stores.ts";
import type { Variables } from "./environment-file.ts";
import type { FleetPlan } from "./fleet-plan.ts";
import { StoreKeys } from "./store-keys.ts";

/** The variables that select an identity at S3. Those of the fleet reach only the stores that follow them. */
const CREDENTIAL_VARIABLE = /^AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN|PROFILE|ROLE_ARN)$/;
const savedCredentials = z.record(z.string(), s3CredentialsSchema.optional());
type SavedCredentials = z.infer<typeof savedCredentials>;

/** A store's own access key, `fleet` if it follows the fleet's variables, or undefined if its hosts get no credentials. */
export type StoreCredentials = S3Credentials | "fleet" | undefined;

/** Each method takes the store's normalised URL. */
export class OwnStoreSecrets {
  readonly keys: StoreKeys;
  readonly #cluster: string;
  readonly #credentialsFile: string;
  readonly #followersFile: string;

  constructor(fleetDir: string, cluster: string) {
    const dir = join(fleetDir, "stores", cluster);
    this.keys = new StoreKeys(dir);
    this.#cluster = cluster;
    this.#credentialsFile = join(dir, "credentials.json");
    this.#followersFile = join(dir, "uses-fleet-credentials.json");
  }

  findKey(store: string): KeyRing | undefined {
    return this.keys.readPreparedFor(store) ?? this.keys.readCurrent();
  }

  /** Throws `sealing-mismatch` if the key is lost. */
  key(store: string): KeyRing {
    const key = this.findKey(store);
    if (key !== undefined) return key;
    throw new AppError("sealing-mismatch", `${this.keys.path} is missing, and it is the key of ${store}`, {
      hint: `Copy it back from your backup, or from checkpoint-*.json on a host of ${this.#cluster}.`,
    });
  }

  credentials(store: string): S3Credentials | undefined {
    return this.#readCredentials()[store];
  }

  savedCredentials(store: string): StoreCredentials {
    return this.credentials(store) ?? (this.#readFollowers().includes(store) ? "fleet" : undefined);
  }

  keyFile(store: string): string {
    const prepared = this.keys.pathFor(store);
    return existsSync(prepared) ? prepared : this.keys.path;
  }

  /** Returns the fleet's variables, with this store's credentials in place of the fleet's unless it follows them. */
  variables(store: string, ofFleet: Variables = {}): Variables {
    if (this.savedCredentials(store) === "fleet") return ofFleet;
    // The file exists even for a store without credentials. Bundles built without it would delete those of the hosts.
    if (!existsSync(this.#credentialsFile))
      throw new AppError("config-invalid", `${this.#credentialsFile} is missing`, {
        hint: `Copy it back from your backup, or run \`patina fleet set-store --region ${this.#cluster} --credentials FILE\`.`,
      });
    const others = Object.fromEntries(Object.entries(ofFleet).filter(([name]) => !CREDENTIAL_VARIABLE.test(name)));
    const credentials = this.credentials(store);
    if (credentials === undefined) return others;
    const { accessKeyId, secretAccessKey, sessionToken } = credentials;
    const session = sessionToken === undefined ? {} : { AWS_SESSION_TOKEN: sessionToken };
    return { ...others, AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey, ...session };
  }

  /** Saves a store's secrets, before the plan names it and before anything is written with them. */
  prepare(store: string, key: KeyRing | undefined, credentials: StoreCredentials): void {
    if (credentials !== "fleet") this.#writeCredentials({ ...this.#readCredentials(), [store]: credentials });
    const others = this.#readFollowers().filter((it) => it !== store);
    this.#writeFollowers(credentials === "fleet" ? [...others, store] : others);
    if (key !== undefined) this.keys.prepare(store, key);
  }

  /** Archives the former key, and deletes the former credentials. The plan must already name `store`. */
  settle(store: string): void {
    this.keys.makePreparedKeyCurrent(store);
    const credentials = this.savedCredentials(store);
    if (credentials === "fleet") removeDurably(this.#credentialsFile);
    else this.#writeCredentials({ [store]: credentials });
    this.#writeFollowers(credentials === "fleet" ? [store] : []);
  }

  #readFollowers(): string[] {
    const file = this.#followersFile;
    if (!existsSync(file)) return [];
    const { data } = z.array(z.string()).safeParse(readJsonFile(file, { code: "config-invalid" }));
    if (data !== undefined) return data;
    throw new AppError("config-invalid", `${file} is not a list of stores`, { hint: "Copy it back from your backup." });
  }

  #writeFollowers(stores: readonly string[]): void {
    if (stores.length > 0) writeSecret(this.#followersFile, `${JSON.stringify(stores, undefined, 2)}\n`);
    else removeDurably(this.#followersFile);
  }

  #readCredentials(): SavedCredentials {
    const file = this.#credentialsFile;
    if (!existsSync(file)) return {};
    const { data } = savedCredentials.safeParse(readJsonFile(file, { code: "config-invalid" }));
    if (data !== undefined) return data;
    throw new AppError("config-invalid", `${file} does not map stores to credentials`, {
      hint: `Delete it, and run \`patina fleet set-store --region ${this.#cluster} --credentials FILE\`.`,
    });
  }

  #writeCredentials(all: SavedCredentials): void {
    writeSecret(this.#credentialsFile, `${JSON.stringify(all, undefined, 2)}\n`);
  }
}

export function hasS3Identity(variables: Variables = {}): boolean {
  return Object.keys(variables).some((name) => CREDENTIAL_VARIABLE.test(name));
}

/** Returns the access key in `variables`, unless an agent would prefer a profile to it for the store at `url`. */
export function accessKeyIn(variables: Variables | undefined, url: string): S3Credentials | undefined {
  const {
    AWS_ACCESS_KEY_ID: id,
    AWS_SECRET_ACCESS_KEY: secret,
    AWS_SESSION_TOKEN: token,
    AWS_PROFILE,
  } = variables ?? {};
  const usesProfile = AWS_PROFILE !== undefined || new URL(url).searchParams.has("profile");
  if (!id || !secret || usesProfile) return undefined;
  return { accessKeyId: id, secretAccessKey: secret, ...(token === undefined ? {} : { sessionToken: token }) };
}

/** Retired regions and clusters without hosts count too, because they may yet be restored from the shared store. */
export function hasOnlyOwnStores({ regions, retired, standalone, own_stores: own }: FleetPlan): boolean {
  const clusters = [...regions, ...retired, ...(standalone === true ? [] : [GLOBAL_CLUSTER])];
  return clusters.every((cluster) => own?.[cluster] !== undefined);
}

/** A blank line, a comment, or a profile's heading in an AWS credentials file. */
const LINE_WITHOUT_VALUE = /^(#.*|\[.*\])?$/;
const KEY_PART = /^(?:export +)?(AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)) *= *(.*)$/i;
/** A value that a shell would take literally, and an optional comment. */
const LITERAL = /^(?:'([^']*)'|"([^"$`\\]*)"|([^\s'"$`\\;]*))(?:\s+#.*)?$/;
const PRINTABLE_ASCII = /^[ -~]*$/;

/**
 * Reads the file of `--credentials`. It is strict, because the result replaces a working key without being tested.
 * Errors never quote a value.
 */
export function readCredentialsFile(path: string): S3Credentials {
  const hint =
    "Write the lines AWS_ACCESS_KEY_ID='…' and AWS_SECRET_ACCESS_KEY='…', and optionally AWS_SESSION_TOKEN='…'. Pass other variables with `patina fleet init --env NAME`.";
  const values = new Map<string, string>();
  for (const [index, line] of readTextFile(path, { code: "bad-request", hint })
    .split(/\r\n?|\n/)
    .entries()) {
    if (LINE_WITHOUT_VALUE.test(line.trim())) continue;
    const refusal = (reason: string) => new AppError("bad-request", `${path}:${index + 1}: ${reason}`, { hint });
    const [, name, text = ""] = KEY_PART.exec(line.trim()) ?? [];
    if (name === undefined) throw refusal("this line is not part of an access key");
    if (values.has(name.toUpperCase())) throw refusal(`${name} is set twice, but the file must hold only one key`);
    const value = LITERAL.exec(text)?.slice(1).join("");
    if (value === undefined || !PRINTABLE_ASCII.test(value))
      throw refusal(`${name} has a placeholder or shell syntax instead of a literal value`);
    values.set(name.toUpperCase(), value);
  }
  const accessKeyId = values.get("AWS_ACCESS_KEY_ID") ?? "";
  const secretAccessKey = values.get("AWS_SECRET_ACCESS_KEY") ?? "";
  const sessionToken = values.get("AWS_SESSION_TOKEN") ?? "";
  if (accessKeyId === "" || secretAccessKey === "")
    throw new AppError("bad-request", `${path} does not hold a complete access key`, { hint });
  return { accessKeyId, secretAccessKey, ...(sessionToken === "" ? {} : { sessionToken }) };
}

/**
 * Throws `store-differs` if `url` is, contains or lies inside another store of the fleet, because one store's
 * credentials would then reach the other's objects. `cluster` is undefined if `url` is to be the fleet's URL.
 */
export function assertSeparateStore(plan: FleetPlan, url: string, cluster: string | undefined): void {
  const place = placeOfStore(url);
  const fleetUrl = plan.cluster_stores?.url;
  if (cluster !== undefined && isClusterStore(fleetUrl, cluster, url)) return;
  // The stores below the fleet's URL move with it.
  const moving = cluster === undefined ? [...clustersBelow(plan), ...clustersBelow(plan, url)] : [];
  const own = Object.entries(plan.own_stores ?? {}).filter(([owner]) => !moving.includes(owner));
  for (const [owner, other] of [[undefined, fleetUrl ?? plan.checkpoints] as const, ...own]) {
    if (owner === cluster || other === undefined) continue;
    if (!place.startsWith(placeOfStore(other)) && !placeOfStore(other).startsWith(place)) continue;
    const whose =
      owner === undefined ? `the fleet's ${fleetUrl === undefined ? "shared store" : "URL"}` : `the store of ${owner}`;
    throw new AppError("store-differs", `${url} overlaps with ${other}, which is ${whose}`, {
      hint: "Use another bucket, or a prefix or directory beside that store. Separate stores cannot be merged.",
    });
  }
}
