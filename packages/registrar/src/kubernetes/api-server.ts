/**
 * A minimal client for the Kubernetes API server, used by `patina register --kubernetes`. It lists and watches the
 * EndpointSlices and Services that have the label `patina/app`, so its service account needs no other permission.
 *
 * The official client library would add dozens of packages for these few requests.
 */
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { linesOf } from "@patina/api";
import { z } from "zod";
import { type ClusterIdentity, originOf } from "./origin.ts";
import { APP_LABEL } from "./slices.ts";

const ITEMS_PER_PAGE = 100;
/**
 * A larger page or event fails the request. The limit allows for EndpointSlices of the maximum size, which is 1,000
 * endpoints.
 */
const LINE_BYTES_MAX = 64 << 20;
/**
 * The server is asked to close each watch after this time, so that a quiet watch can be told from a dead connection.
 */
const WATCH_SECONDS = 20;
const REQUEST_MS_MAX = 30_000;
/** How much of the server's response an error message quotes. */
const REASON_CHARS_MAX = 300;

export interface Item {
  readonly metadata: { readonly namespace: string; readonly name: string; readonly resourceVersion: string };
}

export interface Kind<T extends Item> {
  /** The resource's name in the plural, such as `EndpointSlices`. */
  readonly name: string;
  /** The path of its API group and version, such as `/api/v1`. */
  readonly group: string;
  readonly schema: z.ZodType<T>;
}

/** Thrown if the service account lacks permission for a request. */
export class Forbidden extends Error {}

export interface ApiServerOptions {
  readonly url: string;
  /**
   * The directory with the service account's `token` and `ca.crt`. They are read for each request, because Kubernetes
   * replaces them.
   */
  readonly accountDir: string;
  /** The only namespace to read, or undefined for all namespaces. */
  readonly namespace: string | undefined;
}

const pageSchema = z.object({
  metadata: z.object({ resourceVersion: z.string(), continue: z.string().optional() }),
  items: z.array(z.unknown()),
});

const eventSchema = z.discriminatedUnion("type", [
  z.object({ type: z.enum(["ADDED", "MODIFIED", "DELETED"]), object: z.unknown() }),
  z.object({ type: z.literal("BOOKMARK"), object: z.object({ metadata: z.object({ resourceVersion: z.string() }) }) }),
  z.object({ type: z.literal("ERROR"), object: z.object({ message: z.string().optional() }) }),
]);

/** One event of a watch. A bookmark only advances the version, and has no item. */
export interface Change<T> {
  readonly version: string;
  readonly item?: T;
  readonly isDeleted?: boolean;
}

/**
 * Yields all objects page by page. The pages form one consistent snapshot, and the call throws if any page fails.
 * `version` is the `resourceVersion` to watch from, and `origin` identifies the responding cluster by its CA.
 */
export async function* listAll<T extends Item>(
  server: ApiServerOptions,
  kind: Kind<T>,
  stop: AbortSignal,
): AsyncGenerator<{ readonly items: readonly T[]; readonly version: string; readonly origin: ClusterIdentity }> {
  // The server's token for the next page. It is empty before the first page, and after the last.
  let pageToken = "";
  do {
    const query = { limit: String(ITEMS_PER_PAGE), continue: pageToken, pretty: "false" };
    const lines = requestLines(server, kind, query, stop);
    const { value: line } = await lines.next();
    await lines.return(undefined); // A page is one line.
    if (line === undefined) throw new Error("the answer is empty");
    const { metadata, items } = pageSchema.parse(JSON.parse(line.text));
    yield { items: items.map((it) => kind.schema.parse(it)), version: metadata.resourceVersion, origin: line.origin };
    pageToken = metadata.continue ?? "";
  } while (pageToken !== "");
}

/**
 * Yields the changes after `version`, for `WATCH_SECONDS`. After an error, the caller must list again, because it may
 * have missed changes.
 */
export async function* watchAll<T extends Item>(
  server: ApiServerOptions,
  kind: Kind<T>,
  version: string,
  stop: AbortSignal,
): AsyncGenerator<Change<T>> {
  const query = { watch: "true", allowWatchBookmarks: "true", timeoutSeconds: String(WATCH_SECONDS) };
  for await (const { text } of requestLines(server, kind, { ...query, resourceVersion: version }, stop)) {
    const event = eventSchema.parse(JSON.parse(text));
    // If `version` is too old, the server responds with status 200, and sends such an event.
    if (event.type === "ERROR") throw new Error(`the watch has ended: ${event.object.message}`);
    if (event.type === "BOOKMARK") yield { version: event.object.metadata.resourceVersion };
    else {
      const item = kind.schema.parse(event.object);
      yield { version: item.metadata.resourceVersion, item, isDeleted: event.type === "DELETED" };
    }
  }
}

/**
 * Sends one request, and yields each line of the response with the cluster's identity. Throws unless the status is 200.
 */
async function* requestLines(
  server: ApiServerOptions,
  { name: kind, group }: Kind<Item>,
  query: Record<string, string>,
  stop: AbortSignal,
): AsyncGenerator<{ readonly text: string; readonly origin: ClusterIdentity }, undefined> {
  const { url, accountDir, namespace } = server;
  const [token, ca = ""] = await Promise.all(
    ["token", "ca.crt"].map(async (name) => readFile(join(accountDir, name), "utf8")),
  );
  const scope = namespace === undefined ? "" : `/namespaces/${encodeURIComponent(namespace)}`;
  const search = new URLSearchParams({ labelSelector: APP_LABEL, ...query }).toString();
  const headers = { authorization: `Bearer ${token?.trim()}`, accept: "application/json" };
  const resource = kind.toLowerCase();
  const target = `${url.replace(/\/$/, "")}${group}${scope}/${resource}?${search}`;
  const request = get(target, { ca, headers, signal: stop, agent: false });
  const timeout = setTimeout(() => request.destroy(new Error(`no answer within ${REQUEST_MS_MAX} ms`)), REQUEST_MS_MAX);
  try {
    // The empty listener only prevents a crash. Later errors are thrown when the response is read.
    request.on("error", () => undefined);
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const { statusCode } = response;
    const origin = originOf(response.socket as TLSSocket, ca);
    for await (const lines of linesOf(response, LINE_BYTES_MAX)) {
      const texts = lines.map(({ bytes }) => Buffer.from(bytes).toString());
      if (statusCode !== 200) throw errorForStatus(resource, statusCode, texts.join(""));
      yield* texts.map((text) => ({ text, origin }));
    }
    // The loop does not run for an error response with an empty body.
    if (statusCode !== 200) throw errorForStatus(resource, statusCode, "");
  } finally {
    clearTimeout(timeout);
    request.destroy();
  }
}

function errorForStatus(resource: string, status: number | undefined, body: string): Error {
  // Quote only the field `message` of Kubernetes' JSON error, or the whole body if it has no such field.
  const reason = (/"message":\s*"((?:[^"\\]|\\.)*)"/.exec(body)?.[1] ?? body).replaceAll('\\"', '"');
  const text = `status ${status}: ${reason.slice(0, REASON_CHARS_MAX)}`;
  if (status === 403) return new Forbidden(`${text}. Let its service account list and watch ${resource}`);
  return new Error(status === 401 ? `${text}. Its file \`token\` is not valid there` : text);
}
