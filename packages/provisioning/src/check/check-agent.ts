/**
 * Checks everything that an agent needs to start and to work, without starting it. Each part of the configuration is read on its own, so
 * that a mistake in one hides no other.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { useIdentity } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { DATABASE_FILE, isOutage } from "@patina/checkpoint";
import { agentConfigSchema, loadConfig } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { globalConfigSchema } from "@patina/global";
import { claimantOf, isAnyRunning } from "@patina/backup";
import { regionalConfigSchema } from "@patina/regional";
import { type Credentials, signIdentity } from "@patina/security";
import { systemNow } from "@patina/system";
import { z } from "zod";
import { userOfUnit } from "../hosts/agent-user.js";
import { agentServiceOf, hasSystemd, USUAL } from "../hosts/systemd.js";
import type { Trial } from "./directory-store.js";
import { attempt, type Finding, note } from "../finding.js";
import { checkSecrets } from "./open-secrets.js";
import { checkAddress, checkOwnName, checkSeeds, checkStore, otherSeeds } from "./surroundings.js";
import { checkAuthorities, checkCertificate, checkDataDir, checkSchema, readCredentials } from "./files.js";

const { shape } = agentConfigSchema;

/** `join-with-units`: the command starts the agent with systemd afterwards. */
type Purpose = "check" | "join" | "join-with-units";

/** For `join`, an outage of the store is only a note while a seed runs, since the agent then copies from the members. */
export async function checkAgent(
  file: string,
  env: NodeJS.ProcessEnv,
  purpose: Purpose = "check",
): Promise<readonly Finding[]> {
  /** Undefined if these parts have mistakes, which the check of the whole file reports. */
  const parts = <T>(schema: z.ZodType<T>): T | undefined => {
    try {
      return loadConfig(file, env, schema);
    } catch (thrown) {
      if (thrown instanceof AppError) return undefined;
      throw thrown;
    }
  };
  const isGlobal = parts(z.looseObject({ cluster: shape.cluster }))?.cluster.name === GLOBAL_CLUSTER;
  const whole = isGlobal ? globalConfigSchema : regionalConfigSchema;
  const findings = [...(await attempt("configuration", async () => (loadConfig<unknown>(file, env, whole), [])))];
  const add = async (what: string, check: () => Promise<readonly Finding[]>): Promise<void> => {
    findings.push(...(await attempt(what, check)));
  };

  const schema = parts(z.looseObject({ schema: shape.schema }));
  if (schema !== undefined) await add("schema", async () => checkSchema(schema));
  const members = parts(z.looseObject({ cluster: shape.cluster, gossip: shape.gossip, api: shape.api }));
  let credentials: Credentials | undefined;
  if (members !== undefined) {
    const { gossip, api } = members;
    await add("certificate", async () => {
      credentials = await readCredentials(members, isGlobal ? "global" : "regional");
      return credentials === undefined ? [] : checkCertificate(credentials, members);
    });
    await add("addresses", async () => checkAddress("gossip.address", gossip.address));
    await add("addresses", async () => checkOwnName(members));
    await add("peers", async () => checkSeeds(members));
    const borders = parts(z.looseObject({ borders: globalConfigSchema.shape.borders }))?.borders.authorities;
    const dir = api.authorities ?? (isGlobal ? borders : undefined);
    const key = isGlobal ? "borders.authorities" : "api.authorities";
    if (api.access === "enforce") await add("access", async () => checkAuthorities(dir, key, !isGlobal));
  }
  const listening = parts(z.looseObject({ api: shape.api }));
  if (listening !== undefined) await add("addresses", async () => checkAddress("api.address", listening.api.address));
  for (const [key, address] of featureAddresses(parts<object>(whole) ?? {}))
    await add("addresses", async () => checkAddress(key, address));
  const data = parts(z.looseObject({ node_dir: shape.node_dir }));
  if (data !== undefined) await add("data directory", async () => checkDataDir(data.node_dir, credentials));
  const store = parts(z.looseObject({ cluster: shape.cluster, checkpoint: shape.checkpoint }));
  if (purpose === "check") findings.push(...checkSecrets(file, store?.checkpoint?.key_file));
  if (store !== undefined) {
    const release = actAs(credentials);
    const isKnown = members !== undefined && (members.gossip.tls === undefined || credentials !== undefined);
    const seeds = purpose !== "check" && members !== undefined ? otherSeeds(members.gossip) : [];
    const hasMembers = await isAnyRunning(seeds);
    const claimant = isKnown ? claimantOf(credentials) : undefined;
    const hasData = data !== undefined && existsSync(join(data.node_dir, DATABASE_FILE));
    const needsStore = !hasMembers && !hasData && store.checkpoint?.bootstrap === true;
    const trial = (): Trial => trialOf(file, store.cluster.name, purpose, needsStore);
    await add("checkpoint store", async () =>
      hasMembers
        ? checkStore({ ...store, ...data }, members, claimant, "none", trial).catch(noteOutage)
        : checkStore({ ...store, ...data }, members, claimant, "long", trial),
    );
    release();
  }
  return findings;
}

/** As whom a directory store is tried, and whether a refusal fails the check. `join` refuses no host whose agent could start. */
function trialOf(file: string, cluster: string, purpose: Purpose, needsStore: boolean): Trial {
  const isUnitsFile = resolve(file) === join(USUAL.etc, `${cluster}.toml`);
  // Without systemd, `join` runs the agent itself.
  const mayHaveUnit = isUnitsFile && process.geteuid?.() === 0 && (purpose === "check" || hasSystemd());
  const user = mayHaveUnit ? userOfUnit(agentServiceOf(cluster)) : undefined;
  if (purpose === "check") return { user, fails: user?.isInUse === true ? "always" : "never" };
  return { user, fails: purpose === "join-with-units" && needsStore ? "if-stuck" : "never" };
}

/** Rethrows any other error. */
function noteOutage(thrown: unknown): Finding[] {
  if (!isOutage(thrown)) throw thrown;
  const effect = "The agent copies from the members, and `patina status` fails until it can read the store";
  return [note("checkpoint store", `${messageOf(thrown)}. ${effect}`)];
}

/** The key of a feature's listener ends in `address`. */
function featureAddresses(config: object): (readonly [key: string, address: string])[] {
  const sections = Object.entries(config).filter(([name]) => !(name in shape));
  return sections.flatMap(([name, section]) =>
    Object.entries(Object(section) as object).flatMap(([key, value]) =>
      key.endsWith("address") && typeof value === "string" ? [[`${name}.${key}`, value] as const] : [],
    ),
  );
}

/** Other agents answer this check as they would answer the agent. */
function actAs(credentials: Credentials | undefined): () => void {
  if (credentials === undefined) return () => undefined;
  return useIdentity({
    authorize: async (url) => signIdentity(credentials, new URL(url).hostname, systemNow().wallMs),
    authorities: () => credentials.ca,
  });
}
