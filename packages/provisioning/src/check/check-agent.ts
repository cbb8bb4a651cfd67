/**
 * Checks everything that an agent needs in order to start and work, without starting it: its configuration, schema,
 * certificate, addresses, seeds, data directory and checkpoint store. Operators run this check directly, and `patina
 * join` runs it before it starts the agent. Each part of the configuration is parsed separately, so that a mistake in
 * one part does not hide the others.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { useIdentity } from "@patina/api/client";
import { claimantOf, isAnyRunning } from "@patina/backup";
import { AppError, messageOf } from "@patina/base";
import { DATABASE_FILE, isOutage } from "@patina/checkpoint";
import { agentConfigSchema, loadConfig, type DaemonConfig } from "@patina/daemon";
import { globalConfigSchema } from "@patina/global";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { regionalConfigSchema } from "@patina/regional";
import { type Credentials, signIdentity } from "@patina/security";
import { systemNow } from "@patina/system";
import { z } from "zod";
import { attempt, type Finding, note } from "../finding.js";
import { userOfUnit } from "../hosts/agent-user.js";
import { hasSystemd, DEFAULT_DIRECTORIES } from "../hosts/systemd.js";
import { agentServiceOf } from "../hosts/units.js";
import { checkStore, type MemberConfig } from "./checkpoint-store.js";
import type { AccessTest } from "./directory-store.js";
import { checkAuthorities, checkCertificate, checkDataDir, checkSchema, readCredentials } from "./files.js";
import { checkAddress, checkOwnName, checkSeeds, otherSeeds } from "./network.js";
import { checkSecrets } from "./open-secrets.js";

const { shape } = agentConfigSchema;

/** Why the check is running. `join-with-units` means that `join` will start the agent through systemd afterwards. */
type Purpose = "check" | "join" | "join-with-units";

/** Parses some sections of the file. Returns undefined if they are invalid, which the whole-file check reports. */
type LoadSections = <T>(schema: z.ZodType<T>) => T | undefined;

/** What the earlier checks have read. Each field is undefined if its settings are invalid. */
interface ParsedSetup {
  readonly memberConfig: MemberConfig | undefined;
  readonly dataConfig: Pick<DaemonConfig, "node_dir"> | undefined;
  /** Also undefined if the agent uses no TLS. */
  readonly credentials: Credentials | undefined;
}

export async function checkAgent(
  file: string,
  env: NodeJS.ProcessEnv,
  purpose: Purpose = "check",
): Promise<readonly Finding[]> {
  const loadSections: LoadSections = (schema) => {
    try {
      return loadConfig(file, env, schema);
    } catch (thrown) {
      if (thrown instanceof AppError) return undefined;
      throw thrown;
    }
  };
  const isRouter = loadSections(z.looseObject({ cluster: shape.cluster }))?.cluster.name === GLOBAL_CLUSTER;
  const wholeSchema = isRouter ? globalConfigSchema : regionalConfigSchema;
  const checkWholeFile = async (): Promise<readonly Finding[]> => {
    loadConfig<unknown>(file, env, wholeSchema);
    return [];
  };
  const findings = [...(await attempt("configuration", checkWholeFile))];
  const add = async (what: string, check: () => Promise<readonly Finding[]>): Promise<void> => {
    findings.push(...(await attempt(what, check)));
  };

  const schema = loadSections(z.looseObject({ schema: shape.schema }));
  if (schema !== undefined) await add("schema", async () => checkSchema(schema));

  const memberConfig = loadSections(z.looseObject({ cluster: shape.cluster, gossip: shape.gossip, api: shape.api }));
  let credentials: Credentials | undefined;
  if (memberConfig !== undefined) {
    const { gossip, api } = memberConfig;
    await add("certificate", async () => {
      credentials = await readCredentials(memberConfig, isRouter ? "global" : "regional");
      return credentials === undefined ? [] : checkCertificate(credentials, memberConfig);
    });
    await add("addresses", async () => checkAddress("gossip.address", gossip.address));
    await add("addresses", async () => checkOwnName(memberConfig));
    await add("peers", async () => checkSeeds(memberConfig));
    const { dir, key } = authoritiesSetting(memberConfig, loadSections, isRouter);
    if (api.access === "enforce") await add("access", async () => checkAuthorities(dir, key, !isRouter));
  }

  const apiConfig = loadSections(z.looseObject({ api: shape.api }));
  if (apiConfig !== undefined) await add("addresses", async () => checkAddress("api.address", apiConfig.api.address));
  for (const [key, address] of featureAddresses(loadSections<object>(wholeSchema) ?? {}))
    await add("addresses", async () => checkAddress(key, address));

  const dataConfig = loadSections(z.looseObject({ node_dir: shape.node_dir }));
  if (dataConfig !== undefined) await add("data directory", async () => checkDataDir(dataConfig.node_dir, credentials));

  const storeConfig = loadSections(z.looseObject({ cluster: shape.cluster, checkpoint: shape.checkpoint }));
  if (purpose === "check") findings.push(...checkSecrets(file, storeConfig?.checkpoint?.key_file));
  if (storeConfig === undefined) return findings;
  const setup = { memberConfig, dataConfig, credentials };
  return [...findings, ...(await checkStoreAsAgent(file, purpose, storeConfig, setup))];
}

/** Finds the directory with other clusters' CA certificates ("authorities"), and the key that messages name. */
function authoritiesSetting(
  { api }: MemberConfig,
  loadSections: LoadSections,
  isRouter: boolean,
): { dir: string | undefined; key: string } {
  // A router may name the directory in `borders.authorities` instead.
  const borders = loadSections(z.looseObject({ borders: globalConfigSchema.shape.borders }))?.borders.authorities;
  if (isRouter) return { dir: api.authorities ?? borders, key: "borders.authorities" };
  return { dir: api.authorities, key: "api.authorities" };
}

/** Finds the addresses of the optional features' listeners, whose configuration keys all end in `address`. */
function featureAddresses(config: object): (readonly [key: string, address: string])[] {
  const sections = Object.entries(config).filter(([name]) => !(name in shape));
  return sections.flatMap(([name, section]) =>
    Object.entries(Object(section) as object).flatMap(([key, value]) =>
      key.endsWith("address") && typeof value === "string" ? [[`${name}.${key}`, value] as const] : [],
    ),
  );
}

/**
 * Checks the checkpoint store with the agent's own certificate. During `join`, an outage of the store is only a note if
 * a seed is running, because the agent can copy the data from the members.
 */
async function checkStoreAsAgent(
  file: string,
  purpose: Purpose,
  storeConfig: Pick<DaemonConfig, "cluster" | "checkpoint">,
  { memberConfig, dataConfig, credentials }: ParsedSetup,
): Promise<readonly Finding[]> {
  const stopActingAsAgent = actAs(credentials);
  const isJoining = purpose !== "check";
  const seeds = isJoining && memberConfig !== undefined ? otherSeeds(memberConfig.gossip) : [];
  const hasRunningSeed = await isAnyRunning(seeds);

  // To detect a store with another fleet's backups, the check needs this fleet's identity (the "claimant"): its CAs, or
  // just "plaintext" without TLS. The identity is unknown if the certificate is unreadable.
  const usesNoTls = memberConfig !== undefined && memberConfig.gossip.tls === undefined;
  const claimant = usesNoTls || credentials !== undefined ? claimantOf(credentials) : undefined;

  const hasData = dataConfig !== undefined && existsSync(join(dataConfig.node_dir, DATABASE_FILE));
  // An agent with no database and no running seed can get its data only from the store.
  const needsStore = !hasRunningSeed && !hasData && storeConfig.checkpoint?.bootstrap === true;
  const accessTest = (): AccessTest => accessTestOf(file, storeConfig.cluster.name, purpose, needsStore);

  const findings = await attempt("checkpoint store", async () => {
    const config = { ...storeConfig, ...dataConfig };
    // "long" retries failed requests, and "none" does not wait out an outage.
    if (!hasRunningSeed) return checkStore(config, memberConfig, claimant, "long", accessTest);
    return checkStore(config, memberConfig, claimant, "none", accessTest).catch(noteOutage);
  });
  stopActingAsAgent();
  return findings;
}

/**
 * Decides as which user a directory store is tested, and whether denied access fails the check. `join` must not reject
 * a host whose agent could start anyway.
 */
function accessTestOf(file: string, cluster: string, purpose: Purpose, needsStore: boolean): AccessTest {
  const user = systemdUserToTestAs(file, cluster, purpose);
  if (purpose === "check") {
    const isKnownToRunAsUser = user?.isInUse === true;
    return { user, fails: isKnownToRunAsUser ? "always" : "never" };
  }
  // `if-stuck` fails the check only if the agent would wait until somebody fixes the directory's permissions.
  const willStartFromStore = purpose === "join-with-units" && needsStore;
  return { user, fails: willStartFromStore ? "if-stuck" : "never" };
}

/** Returns the user of the agent's systemd unit, or undefined to test as this process's own user. */
function systemdUserToTestAs(file: string, cluster: string, purpose: Purpose): AccessTest["user"] {
  const doesUnitReadFile = resolve(file) === join(DEFAULT_DIRECTORIES.etc, `${cluster}.toml`);
  const canSwitchUser = process.geteuid?.() === 0;
  if (!doesUnitReadFile || !canSwitchUser) return undefined;
  const willJoinRunAgentItself = purpose !== "check" && !hasSystemd();
  return willJoinRunAgentItself ? undefined : userOfUnit(agentServiceOf(cluster));
}

/** Turns an outage of the store into a note, and rethrows any other error. */
function noteOutage(thrown: unknown): Finding[] {
  if (!isOutage(thrown)) throw thrown;
  const effect = "The agent copies from the members, and `patina status` fails until it can read the store";
  return [note("checkpoint store", `${messageOf(thrown)}. ${effect}`)];
}

/**
 * Makes this process authenticate with the agent's certificate, so that peers treat it as the agent. Returns an undo
 * function.
 */
function actAs(credentials: Credentials | undefined): () => void {
  if (credentials === undefined) return () => undefined;
  return useIdentity({
    authorize: async (url) => signIdentity(credentials, new URL(url).hostname, systemNow().wallMs),
    authorities: () => credentials.ca,
  });
}
