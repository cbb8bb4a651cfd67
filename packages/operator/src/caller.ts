/**
 * Sets up the credentials with which a CLI command authenticates to agents. A credential is valid in only one cluster,
 * so this file also tracks which cluster each agent URL belongs to. Credentials come from the environment, because they
 * belong to the user (the "caller") rather than to the fleet:
 *
 *   PATINA_TOKEN              the token to use for any cluster
 *   PATINA_TOKEN_<CLUSTER>    the token for one region or GLOBAL, which takes precedence
 *   PATINA_IDENTITY           a directory with one certificate per cluster, from `patina tls client`
 *   PATINA_CA                 additional CA certificates to trust for HTTPS
 */
import { X509Certificate } from "node:crypto";
import { expectedNameAt, type Identity, useIdentity } from "@patina/api/client";
import { AppError } from "@patina/base";
import { clientNameOf, clientUri, type KeyPair, signIdentity } from "@patina/security";
import { systemNow } from "@patina/system";
import { type Fleet, isLocalSocket } from "./fleet-file.js";
import { keyPairIn, authoritiesIn, readPem } from "./identity-files.js";

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * A signature is reused for this long, because creating and checking it costs more than most requests. Agents accept
 * one for a minute.
 */
const SIGN_EVERY_MS = 5000;

/** The cluster of each agent, by its URL. */
const clusters = new Map<string, string>();

/**
 * Makes all API clients in this process use the user's credentials. Throws `config-invalid` if a required file cannot
 * be read.
 */
export function useCaller({ regions, global, identity }: Fleet, env: Environment): void {
  for (const [region, agents] of Object.entries(regions))
    for (const { api } of agents) rememberClusterOfUrl(api, region);
  for (const { api } of global) rememberClusterOfUrl(api, "global");
  const caller = callerIn(identity === undefined ? env : { ...env, PATINA_IDENTITY: identity });
  useIdentity(caller);
  // Read the CA files now, because a failure during the first request would look like an agent that is down.
  if ([...clusters.keys()].some((api) => api.startsWith("https:"))) caller?.authorities();
}

/**
 * Restricts this process's clients to local sockets. Without a credential, a remote agent would report that it is ready
 * but hide its problems, and so would wrongly appear healthy.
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

/** Records which cluster an agent's URL belongs to, so that requests to it use that cluster's credential. */
export function rememberClusterOfUrl(api: string, cluster: string): void {
  clusters.set(api.replace(/\/$/, ""), cluster);
}

/** Returns the identity for API clients, or undefined if the environment has neither a credential nor a CA. */
function callerIn(env: Environment): Identity | undefined {
  const [dir, ca] = [env["PATINA_IDENTITY"], env["PATINA_CA"]].map((path) => (path === "" ? undefined : path));
  const tokens = Object.entries(env).filter(([name]) => name.startsWith("PATINA_TOKEN"));
  for (const [variable, token = ""] of tokens) assertPrintable(variable, token);
  const hasCredential = dir !== undefined || tokens.length > 0;
  if (!hasCredential && ca === undefined) return undefined;
  const readCaCertificates = (): string => authoritiesIn(dir) + (ca === undefined ? "" : readPem(ca, "PATINA_CA"));
  let cachedCaCertificates: string | undefined;
  const signHeader = cachingSigner(dir);
  return {
    authorities: () => (cachedCaCertificates ??= readCaCertificates()),
    clusterOf: (url) => clusters.get(url),
    authorize: async (url) => {
      const cluster = clusters.get(url) ?? "";
      const token = tokenFor(cluster, env);
      return token === undefined ? signHeader(cluster, url) : `Bearer ${token}`;
    },
  };
}

/** Rejects anything but printable ASCII. The error from `fetch` would reveal the token, and look like an outage. */
function assertPrintable(variable: string, token: string): void {
  if (!/[^ -~]/.test(token.trim())) return;
  throw new AppError("config-invalid", `${variable} has a line break or another character that no token has`, {
    hint: "Set it to the line that `patina token create` has printed on standard output.",
  });
}

/** The returned function signs an Authorization header with the cluster's certificate, if `dir` has one. */
function cachingSigner(dir: string | undefined): (cluster: string, url: string) => Promise<string> | undefined {
  const signedHeaders = new Map<string, { readonly header: Promise<string> | undefined; readonly atMs: number }>();
  return (cluster, url) => {
    // A signature is valid only for the agent's own host name, which differs from the URL's behind a tunnel.
    const host = expectedNameAt(url) ?? new URL(url).hostname;
    const { monotonicMs, wallMs } = systemNow();
    const cached = signedHeaders.get(`${cluster} ${host}`);
    if (cached !== undefined && monotonicMs - cached.atMs < SIGN_EVERY_MS) return cached.header;
    const pair = keyPairIn(dir, cluster);
    const header = pair && signIdentity(pair, host, wallMs);
    signedHeaders.set(`${cluster} ${host}`, { header, atMs: monotonicMs });
    return header;
  };
}

/**
 * Returns the certificate with which the command authenticates to this cluster, or undefined if it uses a token or no
 * credential.
 */
export function certificateFor({ identity }: Fleet, cluster: string, env: Environment): KeyPair | undefined {
  return tokenFor(cluster, env) === undefined ? keyPairIn(identity ?? env["PATINA_IDENTITY"], cluster) : undefined;
}

/** Returns the user's identity in the form that agents log, for audit records that the command writes itself. */
export function callerName(fleet: Fleet, cluster: string, env: Environment): string {
  const id = /^patina_([0-9a-f]{16})_/.exec(tokenFor(cluster, env)?.trim() ?? "")?.[1];
  if (id !== undefined) return `token ${id}`;
  const pair = certificateFor(fleet, cluster, env);
  const name = pair && clientNameOf(new X509Certificate(pair.certificate));
  return name === undefined ? "anonymous" : clientUri(name);
}

/**
 * Returns the CA certificates that the environment names as PEM, or "" if there are none. Throws `config-invalid` if
 * they cannot be read.
 */
export function authoritiesOfCaller(env: Environment): string {
  return callerIn(env)?.authorities() ?? "";
}

function tokenFor(cluster: string, env: Environment): string | undefined {
  const token = env[`PATINA_TOKEN_${cluster.toUpperCase().replaceAll("-", "_")}`] ?? env["PATINA_TOKEN"];
  return token === "" ? undefined : token;
}
