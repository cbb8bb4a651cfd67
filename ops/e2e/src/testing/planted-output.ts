/** A service whose failing check returns a secret, and every way in which a client without `read` can ask about it. */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { type Host, patinaCommand, type Settings, until, withoutTls, XdsClient } from "@patina/testkit";
import { expect, onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { routesOf } from "./callers.ts";

const SOON = { timeout: 45_000 };
const CAUSE = "fails: status 503";
/** Each route is asked with each of these queries, which select different ways to its answer. */
const QUERIES = ["", "everywhere=true", "regions=iad,fra", "require=live", "all=true", "endpoints=true"];

export interface Planted {
  readonly app: string;
  readonly secret: string;
  readonly worker: Host;
  /** The URL of its registrar's Consul API. */
  readonly consul: string;
  readonly registrarLog: () => string;
}

export const withXds = ({ xds }: Host): Settings => ({ "xds.address": xds });

/** Registers the app with a registrar of the worker's release. */
export async function plantSecret(worker: Host, app: string): Promise<Planted> {
  const secret = `password-of-${app}`;
  const server = createServer((_request, response) => response.writeHead(503, secret).end(`no login with ${secret}`));
  const port = await freePorts(2);
  await once(server.listen(port, "127.0.0.1"), "listening");
  const dir = join(worker.dir, app);
  mkdirSync(join(dir, "services"), { recursive: true });
  const service = { name: app, port, check: { http: `http://127.0.0.1:${port}/` } };
  writeFileSync(join(dir, "services/it.json"), JSON.stringify({ service }));
  const sources = ["--services", join(dir, "services"), "--consul", `127.0.0.1:${port + 1}`];
  const flags = ["--agent", `unix:${worker.socket}`, "--state", dir, ...sources];
  const registrar = worker.startService(app, patinaCommand(worker.release, "register", ...flags));
  onTestFinished(async () => {
    await registrar.stop();
    server.close().closeAllConnections();
  });
  await expect.poll(async () => explanationAt(worker, app), SOON).toContain(`no login with ${secret}`);
  return { app, secret, worker, consul: `http://127.0.0.1:${port + 1}`, registrarLog: () => registrar.log() };
}

export async function explanationAt({ client }: Host, app: string): Promise<string> {
  return client.text(`/v1/explain/${app}`);
}

/** The DNS is left out, because its records have only addresses. */
export async function expectHiddenAt(host: Host, token: string, planted: Planted): Promise<void> {
  const { app, secret } = planted;
  const api = withoutTls(host.api);
  const read = async (url: string): Promise<string> => readFrom(url, { authorization: `Bearer ${token}` });
  const placement = `${api}/v1/apps/${app}/placement?everywhere=true`;
  await expect.poll(async () => read(placement), { ...SOON, message: host.name }).toContain(CAUSE);

  const routes = (await routesOf(api)).filter(({ method, right }) => method === "GET" && /public|discover/.test(right));
  const paths = routes.flatMap(({ path }) => QUERIES.map((query) => `${path.replace("/none", `/${app}`)}?${query}`));
  const urls = [
    ...paths.map((path) => api + path),
    ...consulLookups(planted).map((it) => withoutTls(host.consul) + it),
  ];
  const answers = new Map([["the log", host.log()]]);
  for (const url of urls) answers.set(url, await read(url));
  answers.set("the watch socket", await watchOverSocket(api, token, app));
  answers.set("xDS", await followOverXds(host, token, app));

  const having = (text: string): string[] => [...answers].flatMap(([way, it]) => (it.includes(text) ? [way] : []));
  expect(having(secret), host.name).toEqual([]);
  expect(having(CAUSE)).toEqual(expect.arrayContaining([`${api}/v1/apps/${app}/watch?everywhere=true`]));
}

/** Asks the Consul API of `own`'s registrar, without a credential, about a service of any region. */
export async function expectHiddenAtRegistrar(own: Planted, planted: Planted): Promise<void> {
  const { app, secret, worker } = planted;
  const read = async (path: string): Promise<string> => readFrom(`${own.consul}${path}?dc=${worker.cluster}`);
  await expect.poll(async () => read(`/v1/health/service/${app}`), SOON).toContain(CAUSE);
  const local = ["checks", "services", `health/service/name/${app}`, `health/service/id/${app}`];
  for (const path of [...consulLookups(planted), ...local.map((it) => `/v1/agent/${it}`)])
    expect(await read(path), path).not.toContain(secret);
  expect(own.registrarLog()).toContain(CAUSE);
  expect(own.registrarLog()).not.toContain(secret);
}

function consulLookups({ app, worker }: Planted): string[] {
  const ofApp = ["catalog/service", "health/service", "health/checks"].map((path) => `${path}/${app}`);
  const ofNode = ["catalog/node", "catalog/node-services", "health/node"].map((path) => `${path}/${worker.name}`);
  return [...ofApp, ...ofNode, "health/state/any", "catalog/services"].map((path) => `/v1/${path}`);
}

/** Reads a whole response, or a stream up to the end of its initial state. */
async function readFrom(url: string, headers: Record<string, string> = {}): Promise<string> {
  const response = await fetch(url, { headers, signal: AbortSignal.timeout(SOON.timeout) });
  if (response.headers.get("content-type")?.includes("ndjson") !== true || response.body === null)
    return response.text();
  const lastLine = url.includes("/v1/catalog?") ? /"synced".*\n/ : /\}\n/;
  let text = "";
  for await (const piece of response.body.pipeThrough(new TextDecoderStream()))
    if (lastLine.test((text += piece))) break;
  return text;
}

async function watchOverSocket(api: string, token: string, app: string): Promise<string> {
  const socket = new WebSocket(`${api.replace("http", "ws")}/v1/watch`, {
    headers: { authorization: `Bearer ${token}` },
  });
  await once(socket, "open");
  socket.send(JSON.stringify({ watch: app }));
  const [line] = (await once(socket, "message")) as [Buffer];
  socket.terminate();
  return line.toString();
}

async function followOverXds({ xds }: Host, token: string, app: string): Promise<string> {
  const client = await XdsClient.open(xds, { apps: [app], token });
  await until("xDS sends the app", () => client.received.length > 0).finally(() => client.close());
  return Buffer.concat(client.received).toString();
}
