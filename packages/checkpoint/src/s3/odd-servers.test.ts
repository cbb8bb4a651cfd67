/** Behaviour of S3 servers and links that Ceph does not show, played by a small HTTP server. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { asAppError } from "@patina/base";
import { afterEach, expect, test, vi } from "vitest";
import type { ObjectStore } from "../object-store.ts";
import { openObjectStore } from "../open-object-store.ts";
import { failureOf, type StoreFailure } from "../store-failure.ts";
import type { S3Limits } from "./s3-limits.ts";

type Step = (answer: ServerResponse, asked: IncomingMessage, body: Buffer) => unknown;

let server: Server;
afterEach(() => {
  vi.unstubAllEnvs();
  server.close().closeAllConnections();
});

/** Each request takes one step, and the last step answers all further ones. The server never sends 100 Continue. */
async function storeThat(steps: Step[], s3Limits: Partial<S3Limits> = {}): Promise<ObjectStore> {
  const env = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };
  for (const [name, value] of Object.entries({ ...env, AWS_PROFILE: undefined })) vi.stubEnv(name, value);
  server = createServer((asked, answer) => {
    const isProbe = asked.method === "PUT" && asked.url?.includes(".create-only") === true;
    const step = isProbe ? exists : steps.length > 1 ? steps.shift() : steps[0];
    buffer(asked).then(
      (body) => step?.(answer, asked, body),
      () => answer.destroy(),
    );
  });
  server.on("checkContinue", () => undefined);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return openObjectStore(`s3://bucket?endpoint=http://127.0.0.1:${port}`, { s3Limits });
}

const tagOf = (bytes: Buffer): string => `"${createHash("md5").update(bytes).digest("hex")}"`;
const stored: Step = (answer, _, body) => answer.writeHead(200, { etag: tagOf(body) }).end();
const reset: Step = (answer) => answer.destroy();
const exists = refusal(412, "PreconditionFailed");

function refusal(status: number, code: string, more = ""): Step {
  return (answer) => answer.writeHead(status).end(`<Error><Code>${code}</Code>${more}</Error>`);
}

function page(isTruncated: boolean, token: string): Step {
  const object = "<Contents><Key>a</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>";
  const end = `<IsTruncated>${isTruncated}</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;
  return (answer) => answer.end(`<ListBucketResult><Name>bucket</Name>${object}${end}</ListBucketResult>`);
}

test("a chunk needs no 100 Continue, and may be under way for longer than the idle limit", async () => {
  const store = await storeThat([(...exchange) => setTimeout(() => stored(...exchange), 1000)], { idleMs: 500 });
  expect(await store.putIfAbsent("a", Buffer.alloc(3 << 20))).toBe("created");
});

test("an upload to a server that hangs still ends", async () => {
  const store = await storeThat([() => undefined], {
    idleMs: 200,
    uploadBytesPerSecondMin: 1 << 30,
    attempts: 2,
    outageMs: 0,
  });
  await expect(store.putIfAbsent("a", Buffer.alloc(1 << 20))).rejects.toMatchObject({ code: "object-store-timeout" });
});

test.each(["", "more"])("the token %j on the last page ends the list", async (token) => {
  expect(await (await storeThat([page(false, token)])).list("")).toMatchObject([{ key: "a" }]);
});

test.each(["", "same"])("a list that cannot go on with the token %j is an error, not a short list", async (token) => {
  await expect((await storeThat([page(true, token)])).list("")).rejects.toMatchObject({ code: "object-store-not-s3" });
});

test("a store that has worked is waited for, and one that never has is not", async () => {
  const good = page(false, "");
  const store = await storeThat(
    [reset, good, reset, refusal(503, "ServiceUnavailable"), refusal(500, "InternalError"), good],
    { attempts: 1 },
  );
  await expect(store.list("")).rejects.toMatchObject({ code: "object-store-unreachable" });
  expect([await store.list(""), await store.list("")]).toMatchObject([[{ key: "a" }], [{ key: "a" }]]);
});

test("an outage beyond the limit ends the request", async () => {
  const store = await storeThat([page(false, ""), reset], { attempts: 1, outageMs: 200 });
  await store.list("");
  await expect(store.list("")).rejects.toMatchObject({ code: "object-store-unreachable" });
});

let flips = 0;
const changed =
  (bytes: () => string): Step =>
  (answer) =>
    answer.setHeader("etag", tagOf(Buffer.from("right"))).end(bytes());

test.each<[string, Step, string, StoreFailure]>([
  ["500", refusal(500, "InternalError"), "object-store", "outage"],
  ["a gateway's 520", (answer) => answer.writeHead(520).end("origin error"), "object-store", "outage"],
  ["a conflict that lasts", refusal(409, "OperationAborted"), "object-store", "outage"],
  ["503", refusal(503, "SlowDown"), "object-store-throttled", "outage"],
  ["408", (answer) => answer.writeHead(408).end(), "object-store-timeout", "outage"],
  ["a reset", reset, "object-store-unreachable", "outage"],
  ["other wrong bytes each time", changed(() => `wrong ${flips++}`), "object-store-corrupt", "outage"],
  ["the same wrong bytes", changed(() => "wrong"), "object-store-corrupt", "damage"],
  ["403", refusal(403, "AccessDenied"), "object-store-access-denied", "refusal"],
  ["an unknown 400", refusal(400, "InvalidArgument"), "object-store", "refusal"],
  ["a missing bucket", refusal(404, "NoSuchBucket"), "object-store-bucket-absent", "refusal"],
  ["an archive", refusal(403, "InvalidObjectState"), "object-store-archived", "absence"],
])("a read that meets %s keeps its code, and has its kind", async (_, step, code, failure) => {
  const thrown: unknown = await (await storeThat([step], { attempts: 2 })).get("a").catch((error: unknown) => error);
  expect([thrown, failureOf(thrown)]).toMatchObject([{ code }, failure]);
});

test("a write whose answer was lost counts as created, also after a conflict", async () => {
  const ours = Buffer.from("ours");
  const read: Step = (answer) => answer.setHeader("etag", tagOf(ours)).end(ours);
  const store = await storeThat([reset, refusal(409, "ConditionalRequestConflict"), exists, read]);
  expect(await store.putIfAbsent("a", ours)).toBe("created");
});

test("a request is signed again with the store's time if this machine's clock is wrong", async () => {
  const strict: Step = (answer, asked, body) => {
    const isInTime = String(asked.headers["x-amz-date"]).startsWith("20200101");
    answer.setHeader("date", "Wed, 01 Jan 2020 12:00:00 GMT");
    (isInTime ? page(false, "") : refusal(403, "RequestTimeTooSkewed"))(answer, asked, body);
  };
  expect(await (await storeThat([strict])).now()).toBe(Date.UTC(2020, 0, 1, 12));
});

test("a redirect names the host to use", async () => {
  const store = await storeThat([refusal(307, "TemporaryRedirect", "<Endpoint>other.invalid</Endpoint>")]);
  await expect(store.get("a")).rejects.toMatchObject({
    code: "object-store-region",
    message: expect.stringContaining("other.invalid"),
  });
});

test("an archived object is reported as such, so that no new checkpoint builds on it", async () => {
  const facts = { etag: '"a"', "content-length": 1, "last-modified": "Wed, 01 Jan 2020 12:00:00 GMT" };
  const head =
    (kind: string): Step =>
    (answer) =>
      answer.writeHead(200, { ...facts, "x-amz-storage-class": kind }).end();
  const store = await storeThat([head("DEEP_ARCHIVE"), head("GLACIER_IR")]);
  expect([(await store.head("a"))?.isArchived, (await store.head("a"))?.isArchived]).toEqual([true, undefined]);
});

// The first two replies are MinIO's.
test.each([
  ["with the bucket's name", refusal(404, "NoSuchKey"), /seems to include a bucket's name.*Remove the bucket/],
  [
    "at MinIO's console",
    refusal(400, "InvalidArgument", "<Message>S3 API Requests must be made to API port.</Message>"),
    /is MinIO's web console.*9000/,
  ],
  ["with an unknown fault", refusal(400, "Unheard"), /Check endpoint=/],
])("an endpoint %s gets a remedy that also helps in `checkpoint doctor`", async (_, step, wanted) => {
  const error = await (await storeThat([step])).now().then(() => undefined, asAppError);
  expect(`${error?.message} ${error?.hint}`).toMatch(wanted);
  expect([error?.code, error?.hint?.includes("doctor")]).toEqual(["object-store", false]);
});
