/** Credentials that change while a store is open. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { ObjectStore } from "../object-store.ts";
import { openObjectStore } from "../open-object-store.ts";
import { failureOf } from "../store-failure.ts";
import type { S3Limits } from "./s3-limits.ts";

const EMPTY = "<ListBucketResult><Name>bucket</Name><IsTruncated>false</IsTruncated></ListBucketResult>";
let dir: string;
/** The key id of each request. */
let seen: string[];
let valid: string[];

beforeEach(() => {
  [dir, seen, valid] = [mkdtempSync(join(tmpdir(), "patina-keys-")), [], ["old"]];
  for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) vi.stubEnv(name, undefined);
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
  vi.stubEnv("AWS_SHARED_CREDENTIALS_FILE", join(dir, "credentials"));
  vi.stubEnv("AWS_CONFIG_FILE", join(dir, "config"));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(dir, { recursive: true });
});

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function startStore(refusal = "InvalidAccessKeyId"): Promise<string> {
  const endpoint = await serve((asked, answer) => {
    const [, id = ""] = /Credential=(\w+)/.exec(asked.headers.authorization ?? "") ?? [];
    seen.push(id);
    asked.resume().on("end", () => {
      if (!valid.includes(id)) return void answer.writeHead(403).end(`<Error><Code>${refusal}</Code></Error>`);
      if (asked.method === "PUT")
        return void answer.writeHead(412).end("<Error><Code>PreconditionFailed</Code></Error>");
      answer.end(EMPTY);
    });
  });
  return `s3://bucket?endpoint=${endpoint}`;
}

function writeKeys(id: string): void {
  writeFileSync(join(dir, "credentials"), `[backup]\naws_access_key_id = ${id}\naws_secret_access_key = secret\n`);
}

async function openWithFile(refusal?: string, s3Limits: Partial<S3Limits> = {}): Promise<ObjectStore> {
  writeKeys("old");
  const store = openObjectStore(`${await startStore(refusal)}&profile=backup`, { s3Limits });
  await store.list("");
  return store;
}

test.each(["InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "AccessDenied"])(
  "after %s, the request goes on with the keys that the file has by now",
  async (refusal) => {
    const store = await openWithFile(refusal);
    writeKeys("new");
    valid = ["new"];
    await store.list("");
    await store.list("");
    expect(seen).toEqual(["old", "old", "new", "new"]);
  },
);

test("a large upload and a store that is opened later get the new keys too", async () => {
  const store = await openWithFile();
  await store.putIfAbsent("a", Buffer.alloc(1 << 20));
  writeKeys("new");
  [valid, seen] = [["new"], []];
  await openObjectStore(store.url).list("");
  await store.putIfAbsent("a", Buffer.alloc(1 << 20));
  expect(seen).toEqual(["new", "old", "new"]);
});

test("replaced keys go out of use although they still work", async () => {
  const store = await openWithFile(undefined, { keysKeptMs: 1 });
  writeKeys("new");
  valid = ["old", "new"];
  await expect.poll(async () => store.list("").then(() => seen.at(-1))).toBe("new");
});

test("refused keys cost one request, and an empty file takes no keys away", async () => {
  const store = await openWithFile();
  writeFileSync(join(dir, "credentials"), "");
  valid = [];
  await expect(store.list("")).rejects.toMatchObject({ code: "object-store-key-unknown" });
  valid = ["old"];
  await store.list("");
  expect(seen).toEqual(["old", "old", "old"]);
});

test("a role's endpoint that is down is an outage, also for a store that is opened later", async () => {
  let isUp = true;
  const keys = { AccessKeyId: "old", SecretAccessKey: "secret", Token: "token" };
  const role = await serve((_, answer) => {
    if (isUp) answer.end(JSON.stringify({ ...keys, Expiration: new Date(Date.now() + 3_600_000).toISOString() }));
    else answer.destroy();
  });
  vi.stubEnv("AWS_CONTAINER_CREDENTIALS_FULL_URI", role);
  const url = await startStore();
  await openObjectStore(url).list("");
  isUp = false;
  const store = openObjectStore(url, { s3Limits: { attempts: 1 } });
  const thrown: unknown = await store.list("").catch((error: unknown) => error);
  expect([thrown, failureOf(thrown)]).toMatchObject([
    { code: "object-store-no-credentials", message: expect.stringContaining("has stopped supplying them") as string },
    "outage",
  ]);
  isUp = true;
  expect(await store.list("")).toEqual([]);
});
