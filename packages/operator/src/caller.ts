/**
 * Sets up the credentials with which a CLI command authenticates to agents. A credential is valid in only one cluster,
 * and another cluster's agent could misuse it, so each request gets the credential of its URL's cluster. Credentials
 * come from the environment, because they belong to the user (the "caller") rather than to the fleet:
 *
 *   PATINA_TOKEN              the default token, for the cluster that its text or else the command names
 *   PATINA_TOKEN_<CLUSTER>    the token for one region or GLOBAL, which takes precedence
 *   PATINA_IDENTITY           a directory with one certificate per cluster, from `patina tls client`
 *   PATINA_CA                 additional CA certificates to trust for HTTPS
 */
import { X509Certificate } from "node:crypto";
import { expectedNameAt, type Identity, isTokenOf, useIdentity } from "@patina/api/client";
import { AppError, printable } from "@patina/base";
import { API } from "@patina/contract";
import { clientNameOf, clientUri, type KeyPair, sharedNameOf, signIdentity } from "@patina/security";
import { isLoopback, systemNow, withPriority } from "@patina/system";
import { clusterOfUrl, rememberClusterOfUrl, rememberGivenUrl } from "./agent-urls.ts";
import { type Fleet, GLOBAL_CLUSTER, isLocalSocket } from "./fleet-file.ts";
import { keyPairIn, authoritiesIn, readPem } from "./identity-files.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * A signature is reused for this long, because creating and checking it costs more than most requests. Agents accept
 * one for a minute.
 */
const SIGN_EVERY_MS = 5000;

/** The cluster for which the user means PATINA_TOKEN. It gets the token unless the token's text contradicts that. */
let namedCluster: string | undefined;
const printedWarnings = new Set<string>();

/**
 * Makes all API clients in this process use the user's credentials. `entryUrl` is set if the fleet was discovered from
 * that URL, rather than listed by the user. Throws `config-invalid` if a required file cannot be read.
 */
export function useCaller({ regions, global, identity }: Fleet, env: Environment, entryUrl?: string): void {
  const clusters = [...Object.entries(regions), [GLOBAL_CLUSTER, global] as const];
  const agents = clusters.flatMap(([cluster, members]) => members.map(({ api }) => ({ api, cluster })));
  const apis = agents.map(({ api }) => api);
  const givenUrls = entryUrl === undefined ? apis : [entryUrl];
  for (const api of givenUrls) rememberGivenUrl(api);
  for (const { api, cluster } of agents) rememberClusterOfUrl(api, cluster);
  const caller = callerIn(identity === undefined ? env : { ...env, PATINA_IDENTITY: identity });
  useIdentity(caller);
  // Read the CA files now, because a failure during the first request would look like an agent that is down.
  if ([...givenUrls, ...apis].some((api) => api.startsWith("https:"))) caller?.authorities();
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

export function nameClusterOfDefaultToken(cluster: string | undefined): void {
  namedCluster = cluster;
}

/** Whether PATINA_TOKEN is set, and the cluster has no variable of its own. */
export function wouldUseDefaultToken(cluster: string, env: Environment): boolean {
  return env[tokenVariableOf(cluster)] === undefined && (env["PATINA_TOKEN"] ?? "") !== "";
}

/** Whether PATINA_TOKEN was created in this cluster. Undefined if its text does not tell. */
export function isDefaultTokenOf(cluster: string, env: Environment): boolean | undefined {
  return isTokenOf(cluster, env["PATINA_TOKEN"]?.trim() ?? "");
}

export function tokenVariableOf(cluster: string): string {
  return `PATINA_TOKEN_${cluster.toUpperCase().replaceAll("-", "_")}`;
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
    clusterOf: clusterOfUrl,
    authorize: async (url, path) => {
      const cluster = clusterOfUrl(url);
      // Commands call `/livez` to learn what is at an address, so the server may be anybody.
      if (cluster === undefined || path === API.getLiveness.path) return undefined;
      const token = tokenFor(cluster, env);
      if (token === undefined && wouldUseDefaultToken(cluster, env)) warnIfWithheldUnexpectedly(cluster, env);
      const header = token === undefined ? await signHeader(cluster, url) : `Bearer ${token}`;
      if (header !== undefined) warnIfUnencrypted(url);
      return header;
    },
  };
}

function warnIfWithheldUnexpectedly(cluster: string, env: Environment): void {
  if (cluster === namedCluster)
    warnOnce(
      "other cluster",
      `PATINA_TOKEN is not sent to ${cluster}, because it was created in another cluster. Put a token of ${cluster} into ${tokenVariableOf(cluster)}.`,
    );
  else if (namedCluster === undefined && isDefaultTokenOf(cluster, env) === undefined)
    warnOnce(
      "no cluster",
      "PATINA_TOKEN is not used, because this command does not name its cluster. Name the cluster in the variable, as in PATINA_TOKEN_IAD or PATINA_TOKEN_GLOBAL.",
    );
}

/** Loopback is exempt, because it leads to this host's agent or to a tunnel. */
function warnIfUnencrypted(url: string): void {
  const { protocol, hostname, origin } = new URL(url);
  if (protocol !== "http:" || isLoopback(hostname.replace(/^\[|]$/g, ""))) return;
  warnOnce(
    "unencrypted",
    `Your credential is being sent unencrypted to ${origin}. Name the agent with https://, which works on the same port.`,
  );
}

function warnOnce(topic: string, text: string): void {
  if (printedWarnings.has(topic)) return;
  printedWarnings.add(topic);
  process.stderr.write(withPriority("warning", `warning ${printable(text)}\n`));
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
    // A signature is valid only for the agent's own host name, which differs from the URL's behind a tunnel. A
    // signature for the shared name could be replayed at every member.
    const expectedName = expectedNameAt(url);
    const host =
      expectedName === undefined || expectedName === sharedNameOf(cluster) ? new URL(url).hostname : expectedName;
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
  const mayGetDefault = isDefaultTokenOf(cluster, env) ?? cluster === namedCluster;
  const token = env[tokenVariableOf(cluster)] ?? (mayGetDefault ? env["PATINA_TOKEN"] : undefined);
  return token === "" ? undefined : token;
}
