/**
 * A small S3 server in memory, with the habits that other providers document, and a count of what it is asked. It checks no signature.
 * It also has those of the real servers, so that quick tests can cover them on a machine without these servers.
 */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { buffer } from "node:stream/consumers";

export interface Habits {
  /** What a write with If-None-Match meets. Default: it is respected. */
  readonly conditions?: "ignored" | "refused";
  /** A second write of a key within this time gets 429, before any other check. */
  readonly writeGapMs?: number;
  /** Overwriting or deleting an object gets this status, before If-None-Match is checked, as under a lock rule of R2. */
  readonly locksWith?: 403 | 409;
  /** A DELETE of an absent object gets 404. */
  readonly deletesOnlyPresent?: boolean;
  /** Default: the bucket has never had versions. */
  readonly versioning?: "Enabled" | "Suspended";
  /** The only access key id that it knows. Default: all. */
  readonly keyId?: string;
  /** A request that follows such a reply on the same connection is reset, as by MinIO after a 412. */
  readonly closesAfter?: 412 | "every reply";
  /** Reading gets 403: for absent objects, as from Ceph if the right to list is limited to a prefix, or for all. */
  readonly deniesReads?: "of absent objects" | "of all objects" | "and lists";
  /** A conditional write takes a deleted object for an existing one, as Ceph does while versioning is suspended. */
  readonly remembersDeleted?: boolean;
  /** The content of the bucket's `ObjectLockConfiguration`. */
  readonly objectLock?: string;
  /** The content of the bucket's `LifecycleConfiguration`. */
  readonly lifecycle?: string;
}

export interface Exchange {
  readonly method: "GET" | "HEAD" | "PUT" | "DELETE" | "LIST";
  /** For a list, its prefix. */
  readonly key: string;
  /** Of the reply's body. */
  readonly bytes: number;
}

interface Reply {
  readonly status: number;
  readonly body?: Buffer | string;
  readonly headers?: Readonly<Record<string, string>>;
}

const md5 = (bytes: Buffer): Buffer => createHash("md5").update(bytes).digest();
const tagOf = (bytes: Buffer): string => `"${md5(bytes).toString("hex")}"`;
const refusal = (status: number, code: string): Reply => ({ status, body: `<Error><Code>${code}</Code></Error>` });
const DENIED = refusal(403, "AccessDenied");

export class ImitatedProvider {
  readonly objects = new Map<
    string,
    { readonly bytes: Buffer; readonly atMs: number; readonly metadata?: Reply["headers"] }
  >();
  readonly exchanges: Exchange[] = [];
  /** A test may replace them while the server runs. */
  habits: Habits;
  readonly #deleted = new Set<string>();
  readonly #closing = new WeakSet<Socket>();
  readonly #server = createServer((asked, answer) => {
    if (this.#closing.has(asked.socket)) return void answer.destroy();
    buffer(asked).then(
      (sent) => {
        const { status, body = "", headers } = this.#count(asked, sent);
        if ([status, "every reply"].includes(this.habits.closesAfter ?? 0)) this.#closing.add(asked.socket);
        answer.writeHead(status, { "content-length": Buffer.byteLength(body), ...headers }).end(body);
      },
      () => answer.destroy(),
    );
  });

  private constructor(habits: Habits) {
    this.habits = habits;
  }

  static async start(habits: Habits = {}): Promise<ImitatedProvider> {
    const provider = new ImitatedProvider(habits);
    await once(provider.#server.listen(0, "127.0.0.1"), "listening");
    return provider;
  }

  get url(): string {
    return `s3://bucket?region=auto&endpoint=http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  #count(asked: IncomingMessage, sent: Buffer): Reply {
    const { pathname, searchParams: query } = new URL(asked.url ?? "", "http://store");
    const key = decodeURIComponent(pathname.slice("/bucket/".length));
    const method = key === "" ? "LIST" : (asked.method as Exchange["method"]);
    const isKnown = asked.headers.authorization?.includes(`Credential=${this.habits.keyId ?? ""}`) === true;
    const reply = !isKnown
      ? refusal(403, "InvalidAccessKeyId")
      : key === ""
        ? this.#ofBucket(query)
        : this.#ofObject(asked, key, sent);
    const bytes = method === "HEAD" ? 0 : Buffer.byteLength(reply.body ?? "");
    this.exchanges.push({ method, key: query.get("prefix") ?? key, bytes });
    return reply;
  }

  #ofObject(asked: IncomingMessage, key: string, sent: Buffer): Reply {
    const { locksWith } = this.habits;
    const changesObject = this.objects.has(key) && (asked.method === "PUT" || asked.method === "DELETE");
    if (locksWith !== undefined && changesObject) return refusal(locksWith, "ObjectLockedByBucketPolicy");
    if (asked.method === "PUT") return this.#put(asked, key, sent);
    if (asked.method === "DELETE") this.#deleted.add(key);
    if (asked.method === "DELETE" && (this.objects.delete(key) || this.habits.deletesOnlyPresent !== true))
      return { status: 204 };
    const found = this.objects.get(key);
    const { deniesReads } = this.habits;
    if (deniesReads !== undefined && (found === undefined || deniesReads !== "of absent objects")) return DENIED;
    if (found === undefined) return refusal(404, "NoSuchKey");
    const headers = { etag: tagOf(found.bytes), "last-modified": new Date(found.atMs).toUTCString() };
    return { status: 200, body: found.bytes, headers: { ...headers, ...found.metadata } };
  }

  #put({ headers }: IncomingMessage, key: string, bytes: Buffer): Reply {
    const { conditions, writeGapMs = 0 } = this.habits;
    const found = this.objects.get(key);
    if (found !== undefined && Date.now() - found.atMs < writeGapMs) return refusal(429, "TooManyRequests");
    const isConditional = headers["if-none-match"] !== undefined && conditions !== "ignored";
    if (isConditional && conditions === "refused") return refusal(501, "NotImplemented");
    const isTaken = found !== undefined || (this.habits.remembersDeleted === true && this.#deleted.has(key));
    if (isConditional && isTaken) return refusal(412, "PreconditionFailed");
    if (headers["content-md5"] !== md5(bytes).toString("base64")) return refusal(400, "BadDigest");
    const own = Object.keys(headers).filter((name) => name.startsWith("x-amz-meta-"));
    const metadata = Object.fromEntries(own.map((name) => [name, String(headers[name])]));
    this.objects.set(key, { bytes, atMs: Date.now(), metadata });
    return { status: 200, headers: { etag: tagOf(bytes) } };
  }

  #ofBucket(query: URLSearchParams): Reply {
    const { lifecycle, versioning, objectLock = "", deniesReads } = this.habits;
    const status = versioning === undefined ? "" : `<Status>${versioning}</Status>`;
    if (query.has("versioning"))
      return { status: 200, body: `<VersioningConfiguration>${status}</VersioningConfiguration>` };
    if (query.has("lifecycle") && lifecycle !== undefined)
      return { status: 200, body: `<LifecycleConfiguration>${lifecycle}</LifecycleConfiguration>` };
    if (query.has("object-lock"))
      return { status: 200, body: `<ObjectLockConfiguration>${objectLock}</ObjectLockConfiguration>` };
    if (!query.has("list-type")) return refusal(501, "NotImplemented");
    if (deniesReads === "and lists") return DENIED;
    const [prefix, after] = [
      query.get("prefix") ?? "",
      query.get("continuation-token") ?? query.get("start-after") ?? "",
    ];
    const all = [...this.objects].filter(([key]) => key.startsWith(prefix) && key > after);
    const page = all.sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, Number(query.get("max-keys") ?? 1000));
    const contents = page.map(([key, { bytes, atMs }]) => {
      const facts = `<LastModified>${new Date(atMs).toISOString()}</LastModified><ETag>${tagOf(bytes)}</ETag>`;
      return `<Contents><Key>${key}</Key>${facts}<Size>${bytes.length}</Size><StorageClass>STANDARD</StorageClass></Contents>`;
    });
    const next = all.length > page.length ? `<NextContinuationToken>${page.at(-1)?.[0]}</NextContinuationToken>` : "";
    const end = `<IsTruncated>${next !== ""}</IsTruncated>${next}`;
    return { status: 200, body: `<ListBucketResult><Name>bucket</Name>${contents.join("")}${end}</ListBucketResult>` };
  }
}
