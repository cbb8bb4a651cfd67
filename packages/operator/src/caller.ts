/**
 * The credentials of a command, from the environment, because they belong to a person and not to a fleet:
 *
 *   PATINA_TOKEN, PATINA_TOKEN_<CLUSTER>   a token for every cluster, and one for a region or GLOBAL, which takes precedence
 *   PATINA_IDENTITY                        a directory with certificates of `patina tls client`, one per cluster
 *   PATINA_CA                              further authorities of HTTPS servers
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expectedNameAt, type Identity, useIdentity } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { clientNameOf, clientUri, type KeyPair, signIdentity } from "@patina/security";
import { decodePem, systemNow } from "@patina/system";
import { type Fleet, isLocalSocket } from "./fleet-file.js";

type Environment = Readonly<Record<string, string | undefined>>;

/** Making a signature and checking it cost more than most requests. Agents accept one for a minute. */
const SIGN_EVERY_MS = 5000;

/** The cluster of each agent, by its URL. */
const clusters = new Map<string, string>();

/** Lets clients of this process prove who runs the command. Throws `config-invalid` if the fleet needs files that cannot be read. */
export function useCaller({ regions, global, identity }: Fleet, env: Environment): void {
  for (const [region, agents] of Object.entries(regions)) for (const { api } of agents) learnApi(api, region);
  for (const { api } of global) learnApi(api, "global");
  const caller = callerIn(identity === undefined ? env : { ...env, PATINA_IDENTITY: identity });
  useIdentity(caller);
  // At the first request, the same error would look like an agent that is down.
  if ([...clusters.keys()].some((api) => api.startsWith("https:"))) caller?.authorities();
}

/**
 * Keeps this process's clients to local sockets. Other agents would tell a caller without a credential that they are ready, but not what is
 * wrong with them, which would look like good health.
 */
export function useOnlySockets(): void {
  useIdentity({
    authorities: () => "",
    authorize: async (url) => {
      if (isLocalSocket(url)) return undefined;
      throw new AppError("agent-unreachable", `${url} was not asked, because this command uses only local sockets`, {
        hint: "Name the fleet with --addr, and use a credential.",
      });
    },
  });
}

/** Names the cluster of an agent that is not in the fleet file. */
export function learnApi(api: string, cluster: string): void {
  clusters.set(api.replace(/\/$/, ""), cluster);
}

function callerIn(env: Environment): Identity | undefined {
  const [dir, ca] = [env["PATINA_IDENTITY"], env["PATINA_CA"]].map((path) => (path === "" ? undefined : path));
  const tokens = Object.entries(env).filter(([name]) => name.startsWith("PATINA_TOKEN"));
  // `fetch` would refuse it with an error that quotes it, and looks like an outage.
  const [broken] = tokens.find(([, token = ""]) => /[^ -~]/.test(token.trim())) ?? [];
  if (broken !== undefined) {
    throw new AppError("config-invalid", `${broken} has a line break or another character that no token has`, {
      hint: "Set it to the line that `patina token create` has printed on standard output.",
    });
  }
  if (dir === undefined && ca === undefined && tokens.length === 0) return undefined;
  let texts: string | undefined;
  const signed = new Map<string, { readonly header: Promise<string> | undefined; readonly atMs: number }>();
  return {
    authorities: () => (texts ??= authoritiesIn(dir) + (ca === undefined ? "" : textOf(ca, "PATINA_CA"))),
    clusterOf: (url) => clusters.get(url),
    authorize: async (url) => {
      const cluster = clusters.get(url) ?? "";
      const token = tokenFor(cluster, env);
      if (token !== undefined) return `Bearer ${token}`;
      const [host, { monotonicMs, wallMs }] = [expectedNameAt(url) ?? new URL(url).hostname, systemNow()];
      const before = signed.get(`${cluster} ${host}`);
      if (before !== undefined && monotonicMs - before.atMs < SIGN_EVERY_MS) return before.header;
      const pair = pairIn(dir, cluster);
      const header = pair && signIdentity(pair, host, wallMs);
      signed.set(`${cluster} ${host}`, { header, atMs: monotonicMs });
      return header;
    },
  };
}

/** The certificate with which a command calls this cluster; undefined if it uses a token, or nothing. */
export function certificateFor({ identity }: Fleet, cluster: string, env: Environment): KeyPair | undefined {
  return tokenFor(cluster, env) === undefined ? pairIn(identity ?? env["PATINA_IDENTITY"], cluster) : undefined;
}

/** The caller as agents would name it, for a record that the command writes itself. */
export function callerName(fleet: Fleet, cluster: string, env: Environment): string {
  const id = /^patina_([0-9a-f]{16})_/.exec(tokenFor(cluster, env)?.trim() ?? "")?.[1];
  if (id !== undefined) return `token ${id}`;
  const pair = certificateFor(fleet, cluster, env);
  const name = pair && clientNameOf(new X509Certificate(pair.certificate));
  return name === undefined ? "anonymous" : clientUri(name);
}

/** The authorities that the environment names, as PEM; empty without any. Throws `config-invalid`. */
export function authoritiesOfCaller(env: Environment): string {
  return callerIn(env)?.authorities() ?? "";
}

function tokenFor(cluster: string, env: Environment): string | undefined {
  const token = env[`PATINA_TOKEN_${cluster.toUpperCase().replaceAll("-", "_")}`] ?? env["PATINA_TOKEN"];
  return token === "" ? undefined : token;
}

function pairIn(dir: string | undefined, cluster: string): KeyPair | undefined {
  if (dir === undefined || dir === "" || !existsSync(join(dir, `${cluster}.crt`))) return undefined;
  const read = (suffix: string): string => textOf(join(dir, cluster + suffix), "PATINA_IDENTITY");
  return { certificate: read(".crt"), key: read(".key") };
}

const CA_SUFFIX = ".ca.crt";

function authoritiesIn(dir: string | undefined): string {
  if (dir === undefined) return "";
  const names = namesIn(dir).filter((name) => name.endsWith(CA_SUFFIX));
  return names.map((name) => textOf(join(dir, name), "PATINA_IDENTITY")).join("");
}

function namesIn(dir: string): string[] {
  try {
    return readdirSync(dir);
  } catch (cause) {
    throw unreadable("PATINA_IDENTITY", cause);
  }
}

function textOf(path: string, variable: string): string {
  try {
    return decodePem(readFileSync(path), path);
  } catch (cause) {
    throw cause instanceof AppError ? cause : unreadable(variable, cause);
  }
}

function unreadable(variable: string, cause: unknown): AppError {
  return new AppError("config-invalid", `${variable}: ${messageOf(cause)}`, {
    cause,
    hint: "`patina tls client --ca DIR --out DIR --name NAME --right read` writes such a directory.",
  });
}
