/** A fleet with every listener turned on, and credentials for it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api";
import { type KeyPair, signIdentity } from "@patina/security";
import { type Fleet, type Host, outputOf, type Settings, succeeds, until, withoutTls } from "@patina/testkit";
import pg from "pg";

export function allListeners({ role, corrosion, postgres }: Host): Settings {
  const sql = role === "regional" ? { "corrosion.address": corrosion } : {};
  return { "checkpoint.schedule": "off", "postgres.address": postgres, ...sql };
}

export const whereIs = (cluster: string): string[] => (cluster === "global" ? ["--global"] : ["--region", cluster]);

/** Calls a host without TLS, with this `authorization` header. */
export function clientWith({ api }: Host, authorization: string | (() => Promise<string>)): PatinaClient {
  const sign = typeof authorization === "string" ? async () => authorization : authorization;
  return new PatinaClient(withoutTls(api), { sign });
}

/** Makes a token with the command, and waits until all running agents of its cluster accept it. */
export async function newToken(fleet: Fleet, cluster: string, ...flags: string[]): Promise<string> {
  const token = (await outputOf(fleet.patina("token", "create", ...whereIs(cluster), ...flags))).trim();
  for (const host of fleet.hosts(cluster).filter(({ isWanted }) => isWanted)) {
    await until(`${host.name} has the token`, async () => {
      const { tokens } = await host.client.request<{ tokens: { id: string }[] }>("/v1/tokens");
      return tokens.some(({ id }) => token.includes(id));
    });
  }
  return token;
}

export async function isAccepted(host: Host, token: string): Promise<boolean> {
  return succeeds(clientWith(host, `Bearer ${token}`).request("/v1/members"));
}

export function memberPair({ tlsDir }: Host): KeyPair {
  const read = (name: string): string => readFileSync(join(tlsDir, name), "utf8");
  return { certificate: read("member.crt"), key: read("member.key") };
}

export function clientPair(dir: string, cluster: string): KeyPair {
  const read = (ending: string): string => readFileSync(join(dir, `${cluster}.${ending}`), "utf8");
  return { certificate: read("crt"), key: read("key") };
}

/** The header with which the owner of a certificate calls this host. */
export async function headerFor(fleet: Fleet, pair: KeyPair, { address }: Host): Promise<string> {
  return signIdentity(pair, address, fleet.nowMs());
}

export async function logInAt({ postgres }: Host, password: string): Promise<pg.Client> {
  const [host, port] = postgres.split(":");
  const client = new pg.Client({ host, port: Number(port), user: "u", password }).on("error", () => undefined);
  await client.connect();
  return client;
}
