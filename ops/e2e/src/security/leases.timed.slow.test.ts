/** Every kind of stream ends with its credential. */
import { once } from "node:events";
import { copyFileSync, rmSync } from "node:fs";
import { request } from "node:http";
import { connect } from "node:http2";
import { join } from "node:path";
import { defaultApiLimits } from "@patina/api";
import { expectThat, Fleet, type Host, outputOf, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { WebSocket } from "ws";
import { allListeners, clientPair, headerFor, logInAt, memberPair, newToken, whereIs } from "../testing/listeners.ts";
import { countOf, lines, ROWS, STREAM } from "../testing/rows.ts";

/** The promise of the manual. Agents need a second, so a slow machine has room. */
const ENDS_WITHIN_MS = 5000;
const QUERY = JSON.stringify("SELECT id FROM machines");
let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 2 }, machines: 2, settings: allListeners });
});

afterAll(async () => fleet.stop());

/** The streams that are open, by name. */
class Streams {
  readonly open = new Set<string>();
  readonly #host: Host;
  readonly #authorization: string;

  constructor(host: Host, authorization: string) {
    this.#host = host;
    this.#authorization = authorization;
  }

  /** `isAnswered`: the stream begins with a status, which has to be 200. */
  async http(url: string, { method = "GET", body = "", isAnswered = true } = {}): Promise<void> {
    const type = method === "PUT" ? STREAM : { "content-type": "application/json" };
    const sent = request(withoutTls(url), {
      method,
      agent: false,
      headers: { ...type, authorization: this.#authorization },
    });
    this.#follow(
      `${method} ${url}`,
      sent.on("error", () => undefined),
    );
    if (method === "PUT") sent.write(body);
    else sent.end(body);
    if (!isAnswered) return;
    const [answer] = await once(sent, "response");
    expectThat(answer.on("error", () => undefined).resume().statusCode === 200, `${url} is refused`);
  }

  async http2(path: string, body: string): Promise<void> {
    const session = connect(`http://${this.#host.corrosion}`).on("error", () => undefined);
    const headers = {
      ":method": "POST",
      ":path": path,
      "content-type": "application/json",
      authorization: this.#authorization,
    };
    const stream = session
      .request(headers)
      .on("error", () => undefined)
      .once("close", () => session.destroy());
    this.#follow(`HTTP/2 ${path}`, stream.end(body).resume());
    expectThat((await once(stream, "response"))[0][":status"] === 200, `${path} is refused over HTTP/2`);
  }

  async socket(path: string): Promise<void> {
    const url = withoutTls(this.#host.api).replace("http", "ws") + path;
    const socket = new WebSocket(url, { headers: { authorization: this.#authorization } });
    await once(this.#follow(url, socket), "open");
  }

  async postgres(): Promise<void> {
    const client = await logInAt(this.#host, this.#authorization.replace("Bearer ", ""));
    this.#follow("PostgreSQL", client.connection.stream);
  }

  /** The streams that are still open when their time is over. */
  async outlasting(): Promise<string[]> {
    await until("the streams end", () => this.open.size === 0, ENDS_WITHIN_MS).catch(() => undefined);
    return [...this.open];
  }

  #follow<T extends { once(event: "close", listener: () => void): unknown }>(name: string, stream: T): T {
    this.open.add(name);
    stream.once("close", () => this.open.delete(name));
    return stream;
  }
}

async function openAll(host: Host, authorization: string): Promise<Streams> {
  const { api, consul, corrosion, role } = host;
  const streams = new Streams(host, authorization);
  const services = await fetch(`${withoutTls(consul)}/v1/health/service/quiet`, { headers: { authorization } });
  const index = services.headers.get("x-consul-index");
  await streams.http(`${consul}/v1/health/service/quiet?index=${index}&wait=5m`, { isAnswered: false });
  await streams.http(`${api}/v1/apps/web/watch`);
  await Promise.all([streams.socket("/v1/watch"), streams.socket("/v1/link")]);
  if (authorization.startsWith("Bearer")) await streams.postgres();
  if (role === "global") return streams;
  await streams.http(`${api}/v1/catalog`);
  await streams.http(`${api}/v1/apps/web/watch?everywhere=true`);
  await streams.http(`${api}/v1/subscriptions`, { method: "POST", body: QUERY });
  await streams.http(`http://${corrosion}/v1/subscriptions`, { method: "POST", body: QUERY });
  await streams.http(`http://${corrosion}/v1/updates/machines`, { method: "POST" });
  await streams.http2("/v1/subscriptions", QUERY);
  const app = `load-${Date.now()}`;
  await streams.http(api + ROWS, {
    method: "PUT",
    body: lines(app, defaultApiLimits.bulk.sliceRowsMax + 1),
    isAnswered: false,
  });
  await until("the load writes", async () => (await countOf(host, app)) > 0);
  return streams;
}

test.each([
  ["iad-2", 12],
  ["global-1", 5],
])("the streams of a token at %s end when it is revoked, and those of another token stay", async (name, count) => {
  const host = fleet.host(name);
  const open = async (): Promise<[string, Streams]> => {
    const token = await newToken(fleet, host.cluster, "--right", "write");
    return [token, await openAll(host, `Bearer ${token}`)];
  };
  const [[token, streams], [other, staying]] = [await open(), await open()];
  expect(streams.open.size).toBe(count);
  // Only the cluster's first agent is told, so the other one learns by gossip.
  await fleet.client(`${host.cluster}-1`).request(`/v1/tokens/${token}`, { method: "DELETE" });
  expect(await streams.outlasting()).toEqual([]);
  expect(staying.open.size).toBe(count);
  await outputOf(fleet.patina("revoke", "token", other, ...whereIs(host.cluster)));
  expect(await staying.outlasting()).toEqual([]);
  expect(host.log()).not.toContain(token.slice(-43));
});

test("the streams of a certificate end when it is revoked", async () => {
  const [host, out] = [fleet.host("iad-2"), join(fleet.dir, "alice")];
  await outputOf(
    fleet.patina("tls", "client", "--ca", fleet.authority("iad"), "--name", "alice", "--right", "write", "--out", out),
  );
  const streams = await openAll(host, await headerFor(fleet, clientPair(out, "iad"), host));
  expect(streams.open.size).toBe(11);
  await outputOf(fleet.patina("revoke", "certificate", join(out, "iad.crt"), "--region", "iad"));
  expect(await streams.outlasting()).toEqual([]);
});

test("the streams of a member end when its authority is removed", async () => {
  const host = fleet.host("iad-2");
  const streams = new Streams(host, await headerFor(fleet, memberPair(fleet.host("global-1")), host));
  await Promise.all([streams.socket("/v1/link"), streams.http(`${host.api}/v1/catalog`)]);
  const file = join(host.etc, "tls", "routers", "global.crt");
  rmSync(file);
  await until("the streams end", () => streams.open.size === 0);
  copyFileSync(join(fleet.authority("global"), "ca.crt"), file);
});

test("streams outlast the minute of their signature, and end when their token expires", async () => {
  const host = fleet.host("iad-2");
  const signed = new Streams(host, await headerFor(fleet, clientPair(fleet.identity, "iad"), host));
  await signed.http(`${host.api}/v1/catalog`);
  const streams = await openAll(host, `Bearer ${await newToken(fleet, "iad", "--right", "write", "--expires", "10m")}`);
  expect(streams.open.size).toBe(12);
  await fleet.skip({ seconds: 601 });
  expect(await streams.outlasting()).toEqual([]);
  expect(signed.open.size).toBe(1);
});
