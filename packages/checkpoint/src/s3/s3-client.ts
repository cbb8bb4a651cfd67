/**
 * Creates the AWS SDK client for an S3 store. The client has timeouts, so that a hanging server cannot block a request
 * forever. It also inspects each response, in order to read the server's clock and to reject servers that are not S3,
 * such as a captive portal.
 */
import type { S3Client } from "@aws-sdk/client-s3";
import { NotS3Error } from "./request-errors.ts";
import type { S3Limits } from "./s3-limits.ts";
import type { S3Location } from "./s3-url.ts";
import { s3Sdk } from "./sdk.ts";
import { S3HttpsAgent } from "./s3-https-agent.ts";

/** An access key for one store. Without it, the SDK looks in the environment, in profiles and for a role. */
export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** The facts that are extracted from every response. */
export interface ReplyFacts {
  readonly status: number;
  /** The server's clock, from the Date header; undefined if the header is missing or invalid. */
  readonly dateMs: number | undefined;
}

/**
 * The client passes this option to its credential providers, which would otherwise read each file only once per
 * process.
 */
const READS_FILES_AGAIN = { ignoreCache: true };

/**
 * An `idleMs` of 0 disables the idle timeout. `credentials` may be those of another client for the same store.
 */
export function createS3Client(
  location: S3Location,
  limits: S3Limits,
  onReply: (facts: ReplyFacts) => void,
  credentials?: S3Credentials | S3Client["config"]["credentials"],
): S3Client {
  const checksums = location.checksums === "required" ? "WHEN_REQUIRED" : "WHEN_SUPPORTED";
  const { S3Client } = s3Sdk();
  const client = new S3Client({
    ...(location.endpoint === undefined ? {} : { endpoint: location.endpoint }),
    ...(location.profile === undefined ? {} : { profile: location.profile }),
    ...(credentials === undefined ? READS_FILES_AGAIN : { credentials }),
    ...regionOf(location),
    forcePathStyle: location.isPathStyle,
    followRegionRedirects: false,
    maxAttempts: 1, // `Retries` repeats requests.
    expectContinueHeader: false, // Some servers and proxies never answer it.
    requestChecksumCalculation: checksums,
    responseChecksumValidation: checksums,
    requestHandler: {
      connectionTimeout: limits.connectMs,
      socketTimeout: limits.idleMs,
      httpAgent: { keepAlive: true, maxSockets: limits.concurrency },
      httpsAgent: new S3HttpsAgent(limits),
    },
  });
  client.middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args);
      inspect(result.response as Reply, onReply);
      return result;
    },
    // This middleware is the innermost, so it sees the response before the SDK changes it.
    { name: "patinaReply", step: "deserialize", priority: "low" },
  );
  return client;
}

/** Servers other than AWS rarely have regions, but the signature needs one. For AWS, the SDK finds it by itself. */
function regionOf({ region, endpoint }: S3Location): { region?: string } {
  if (region !== undefined) return { region };
  return endpoint === undefined ? {} : { region: "us-east-1" };
}

interface Reply {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: { destroy?: () => void };
}

/**
 * Reports a response's status and date. Throws if it is an HTML page with a status below 500, which no S3 server sends.
 * A page with a 5xx status is a gateway's error, which counts as an outage.
 */
function inspect({ statusCode, headers, body }: Reply, onReply: (facts: ReplyFacts) => void): void {
  const dateMs = Date.parse(headers["date"] ?? "");
  onReply({ status: statusCode, dateMs: Number.isNaN(dateMs) ? undefined : dateMs });
  const type = headers["content-type"] ?? "";
  if (statusCode >= 500 || !/^text\/html\b/i.test(type)) return;
  body?.destroy?.();
  throw new NotS3Error(`the response is an HTML page with status ${statusCode}`);
}
