/** Who may use the control API of a local fleet. No agent is started. */
import { request } from "node:http";
import { PatinaClient, type Port } from "@patina/api";
import { afterAll, beforeAll, expect, test } from "vitest";
import { serveControl } from "./control-api.ts";
import { DEFAULT_SHAPE, layoutOf } from "./layout.ts";
import { Supervisor } from "./supervisor.ts";

const STOP = "/clusters/iad/stop";

let control: Port;

beforeAll(async () => {
  const layout = layoutOf({ ...DEFAULT_SHAPE, dir: "unused", holdDownMs: undefined });
  control = await serveControl(new Supervisor(layout), layout.fleet, 0);
});
afterAll(async () => control.close());

/** Uses `node:http`, because `fetch` cannot set the `Host` header. */
async function statusOf(method: string, path: string, headers: Record<string, string>): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request({ host: "127.0.0.1", port: control.port, method, path, headers, agent: false })
      .on("response", (response) => resolve(response.resume().statusCode))
      .on("error", reject)
      .end();
  });
}

test.each<[string, Record<string, string>, number]>([
  ["rejects a page of another site", { origin: "https://other.example" }, 403],
  ["rejects a browser that uses an unknown host name", { host: "other.example", "user-agent": "Mozilla/5.0" }, 403],
  ["accepts a browser that uses localhost", { host: "localhost", "user-agent": "Mozilla/5.0" }, 200],
  ["accepts any host name from other clients", { host: "tunnel.example", "user-agent": "curl/8" }, 200],
])("the control API %s", async (_, headers, status) => {
  expect(await statusOf("GET", "/agents", headers)).toBe(status);
  expect(await statusOf("POST", STOP, headers)).toBe(status);
});

test("the control API accepts the client that commands use", async () => {
  const client = new PatinaClient(`http://127.0.0.1:${control.port}`);
  expect(await client.request(STOP, { method: "POST" })).toEqual({ ok: true });
});
