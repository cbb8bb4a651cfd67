/**
 * Checks everything that an agent needs in order to start and work, without starting it: its configuration, schema,
 * certificate, addresses, seeds, data directory and checkpoint store. Operators run this check directly, and `patina
 * join` runs it before it starts the agent. Each part of the configuration is parsed separately, so that a mistake in
 * one part does not hide the others.
 */
import { existsSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { AppError } from "@patina/base";
import { featureAddresses, agentConfigSchema, loadConfig } from "@patina/daemon";
import { globalConfigSchema } from "@patina/global";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { regionalConfigSchema } from "@patina/regional";
import type { Credentials } from "@patina/security";
import { tryParseAddress } from "@patina/system";
import { z } from "zod";
import { catchAsFindings, type Finding } from "../finding.ts";
import { isAgentRunning } from "../hosts/running-agents.ts";
import type { Staged } from "../hosts/staging.ts";
import type { StartedSettings } from "../hosts/started-settings.ts";
import { anonymousSqlSections, checkAnonymousSql } from "./anonymous-sql.ts";
import type { MemberConfig } from "./checkpoint-store.ts";
import { checkAuthorities, checkCertificate, checkDataDir, checkSchema, readCredentials } from "./files.ts";
import { checkAddress, checkOwnName, checkSeeds, type PortHolder } from "./network.ts";
import { checkSecrets, privatePaths } from "./open-secrets.ts";
import { checkStoreAsAgent, type Purpose } from "./store-as-agent.ts";

/** The Zod validators of the configuration sections that workers and routers have in common. */
const { shape } = agentConfigSchema;
const memberSections = z.looseObject({ cluster: shape.cluster, gossip: shape.gossip, api: shape.api });
const storeSections = z.looseObject({ cluster: shape.cluster, checkpoint: shape.checkpoint });
/** The variables that affect how an agent reaches its store. */
const STORE_VARIABLE = /^(AWS_|SSL_CERT_|NODE_(EXTRA_CA_CERTS|OPTIONS|USE_|TLS_))|_PROXY$/i;

interface CheckOptions {
  readonly purpose?: Purpose;
  /** The files to check in place of the installed ones. */
  readonly staged?: Staged | undefined;
  /** The settings of the running agent, if they are known. */
  readonly started?: StartedSettings | undefined;
  /** The same for a check after which the agent does not restart. They only tell which ports are the agent's own. */
  readonly unitSettings?: StartedSettings | undefined;
  /** Set if `patina join` changes no variable. The installed files then stand in for unknown `started` settings. */
  readonly keepsVariables?: boolean;
}

/** Parses some sections of the file, or returns undefined if they are invalid. `checkWholeFile` reports the error. */
type LoadSections = <T>(validator: z.ZodType<T>) => T | undefined;

export async function checkAgent(
  file: string,
  env: NodeJS.ProcessEnv,
  { purpose = "check", staged, started, unitSettings, keepsVariables = false }: CheckOptions = {},
): Promise<readonly Finding[]> {
  const source = staged?.config ?? file;
  const loadSections = sectionsOf(source, env, staged?.redirect);
  const loadStarted = started?.env && sectionsOf(started.config, started.env);

  // First validate the whole file. The later checks run even if this one fails.
  const isRouter = loadSections(z.looseObject({ cluster: shape.cluster }))?.cluster.name === GLOBAL_CLUSTER;
  const wholeFileValidator = isRouter ? globalConfigSchema : regionalConfigSchema;
  const checkWholeFile = async (): Promise<readonly Finding[]> => {
    loadConfig<unknown>(source, env, wholeFileValidator);
    return [];
  };
  const findings = [...(await catchAsFindings("configuration", checkWholeFile))];
  const add = async (what: string, check: () => Promise<readonly Finding[]>): Promise<void> => {
    findings.push(...(await catchAsFindings(what, check)));
  };

  // Each block below parses only the sections that it needs, and is skipped if they are invalid.
  const sqlSchemaConfig = loadSections(z.looseObject({ schema: shape.schema }));
  if (sqlSchemaConfig !== undefined) await add("schema", async () => checkSchema(sqlSchemaConfig));

  const dataConfig = loadSections(z.looseObject({ node_dir: shape.node_dir }));
  const [running, recorded] = [started, unitSettings].map(
    (it) => it?.env && sectionsOf(it.config, it.env)<Listeners>(wholeFileValidator),
  );
  const holderOf = portRule(purpose, dataConfig?.node_dir, running, recorded);
  const memberConfig = loadSections(memberSections);
  // The certificate check reads the credentials, which the checks of the data directory and the store then reuse.
  let credentials: Credentials | undefined;
  if (memberConfig !== undefined) {
    const { gossip, api } = memberConfig;
    await add("certificate", async () => {
      credentials = await readCredentials(memberConfig, isRouter ? "global" : "regional");
      return credentials === undefined ? [] : checkCertificate(credentials, memberConfig);
    });
    await add("addresses", async () => checkAddress("gossip.address", gossip.address, holderOf));
    await add("addresses", async () => checkOwnName(memberConfig));
    // A host that has already run with these seeds must be able to renew its keys, even while its resolver is down.
    const hasRun = dataConfig !== undefined && existsSync(dataConfig.node_dir);
    const former = (loadStarted ?? sectionsOf(file, env))(memberSections);
    await add("peers", async () => checkSeeds(memberConfig, purpose !== "check" && hasRun ? former?.gossip.seeds : []));
    const { dir, key } = caDirectorySetting(memberConfig, loadSections, isRouter);
    // The last argument says whether the directory must contain the routers' CA, which only a worker requires.
    if (api.access === "enforce") await add("access", async () => checkAuthorities(dir, key, !isRouter));
  }

  const apiConfig = loadSections(z.looseObject({ api: shape.api }));
  if (apiConfig !== undefined)
    await add("addresses", async () => checkAddress("api.address", apiConfig.api.address, holderOf));
  for (const [key, address] of featureAddresses(loadSections<object>(wholeFileValidator) ?? {}))
    await add("addresses", async () => checkAddress(key, address, holderOf));
  const corrosionConfig = loadSections(anonymousSqlSections);
  if (corrosionConfig !== undefined) findings.push(...checkAnonymousSql(corrosionConfig));

  if (dataConfig !== undefined) await add("data directory", async () => checkDataDir(dataConfig.node_dir, credentials));

  const storeConfig = loadSections(storeSections);
  // Secrets that other users can read are reported only if an operator runs this check directly, not in `patina join`.
  if (purpose === "check") findings.push(...checkSecrets(file, loadSections(privatePaths) ?? {}));
  if (storeConfig === undefined) return findings;
  const hasSameStore = (otherFile: string, otherEnv: NodeJS.ProcessEnv): boolean =>
    isDeepStrictEqual(storeSettingsOf(otherFile, otherEnv), storeSettingsOf(source, env));
  const isStoreUnchanged = started?.env
    ? hasSameStore(started.config, started.env)
    : keepsVariables && hasSameStore(file, env);
  const setup = { memberConfig, dataConfig, credentials, isStoreUnchanged };
  return [...findings, ...(await checkStoreAsAgent(file, purpose, storeConfig, setup))];
}

function sectionsOf(file: string, env: NodeJS.ProcessEnv, redirect?: Staged["redirect"]): LoadSections {
  return (validator) => {
    try {
      return loadConfig(
        file,
        env,
        redirect ? z.preprocess((tree) => mapStrings(tree, redirect), validator) : validator,
      );
    } catch (thrown) {
      if (thrown instanceof AppError) return undefined;
      throw thrown;
    }
  };
}

function mapStrings(value: unknown, map: (text: string) => string): unknown {
  if (typeof value === "string") return map(value);
  if (Array.isArray(value)) return value.map((it) => mapStrings(it, map));
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, mapStrings(it, map)]));
}

function storeSettingsOf(file: string, env: NodeJS.ProcessEnv): unknown {
  const config = sectionsOf(file, env)(storeSections);
  const variables = Object.fromEntries(Object.entries(env).filter(([name]) => STORE_VARIABLE.test(name)));
  return [config?.cluster.name, config?.checkpoint?.store, config?.checkpoint?.key_file, variables];
}

type Listeners = Pick<MemberConfig, "gossip" | "api">;

/**
 * A port must be free if the agent is about to start or restart, unless the running agent itself may be holding it.
 * `running` is the configuration of the agent that is about to restart, and `recorded` that of one that is not.
 */
function portRule(
  purpose: Purpose,
  nodeDir: string | undefined,
  running: Listeners | undefined,
  recorded: Listeners | undefined,
): (port: number) => PortHolder {
  const held = portsIn(running ?? recorded);
  const mustBeFree = (): boolean => {
    if (purpose === "join") return false;
    return running !== undefined || (purpose !== "check" && nodeDir !== undefined && !isAgentRunning(nodeDir));
  };
  return (port) => {
    if (held.includes(port)) return "agent";
    return mustBeFree() ? "other" : "unknown";
  };
}

function portsIn(config: Listeners | undefined): number[] {
  if (config === undefined) return [];
  const { gossip, api } = config;
  const addresses = [gossip.address, api.address, api.local?.address ?? ""];
  return [...addresses, ...featureAddresses(config).map(([, address]) => address)].flatMap(
    (address) => tryParseAddress(address)?.port ?? [],
  );
}

/** Returns the directory with other clusters' CA certificates, and the name of its setting, for error messages. */
function caDirectorySetting(
  { api }: MemberConfig,
  loadSections: LoadSections,
  isRouter: boolean,
): { dir: string | undefined; key: string } {
  // A router may name the directory in `borders.authorities` instead.
  const borders = loadSections(z.looseObject({ borders: globalConfigSchema.shape.borders }))?.borders.authorities;
  if (isRouter) return { dir: api.authorities ?? borders, key: "borders.authorities" };
  return { dir: api.authorities, key: "api.authorities" };
}
