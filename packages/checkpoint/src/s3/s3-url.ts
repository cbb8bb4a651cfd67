/**
 * Parses the URL of an S3 store, which gives the bucket's location and the options for its server:
 *
 *     s3://bucket/prefix?endpoint=https://…&region=…&path_style=1&profile=…&checksums=…&create_only=0
 *
 * A URL that contains credentials is rejected, because URLs end up in logs.
 */
import { AppError, messageOf } from "@patina/base";
import { z } from "zod";
import { checkPrefix } from "../object-store.ts";

const flag = z.enum(["0", "1"]).transform((text) => text === "1");

const parameters = z.strictObject({
  /** The server's URL, for servers other than AWS. */
  endpoint: z.url({ protocol: /^https?$/, error: "must be an http:// or https:// URL" }).optional(),
  region: z.string().min(1).optional(),
  /** Puts the bucket in the path instead of the host name. On by default if `endpoint` is set. */
  path_style: flag.optional(),
  /** A profile in the shared AWS credentials and config files. */
  profile: z.string().min(1).optional(),
  /** When requests carry the SDK's checksums: `required` (only where S3 insists) or `supported` (AWS's default). */
  checksums: z.enum(["required", "supported"]).optional(),
  /** `0` for a server without If-None-Match. Two concurrent writers of one key may then overwrite each other. */
  create_only: flag.optional(),
});

export interface S3Location {
  readonly url: string;
  readonly bucket: string;
  /** The prefix of all keys. It is empty or ends in a slash. */
  readonly prefix: string;
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  readonly isPathStyle: boolean;
  readonly profile: string | undefined;
  readonly checksums: "required" | "supported";
  readonly isCreateOnly: boolean;
}

const HINT = "Write s3://bucket/prefix?region=…, with endpoint=https://… for a server other than AWS.";

/** Throws `object-store` with the reason. */
export function parseS3Url(text: string): S3Location {
  const url = parseUrl(text);
  refuseCredentials(url);
  const bucket = url.hostname;
  if (!/^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(bucket)) {
    throw refusal(`${url.href} names no bucket: its name has 3 to 63 lower-case letters, digits, dots and hyphens`);
  }
  const prefix = url.pathname.replace(/^\/+|\/+$/g, "");
  checkPrefix(prefix);
  const parsed = parameters.safeParse(Object.fromEntries(url.searchParams));
  if (!parsed.success) throw refusal(`${url.href}: ${z.prettifyError(parsed.error)}`);
  const { endpoint, region, path_style, profile, checksums, create_only } = parsed.data;
  if (endpoint !== undefined) refuseCredentials(new URL(endpoint));
  refuseIgnoredParts(url, `bucket ${bucket}${prefix === "" ? "" : `, under ${prefix}/,`} at ${endpoint ?? "Amazon"}`);
  return {
    url: url.href,
    bucket,
    prefix: prefix === "" ? "" : `${prefix}/`,
    endpoint,
    region,
    isPathStyle: path_style ?? endpoint !== undefined,
    profile,
    // Other servers may refuse or ignore the SDK's checksums, but all of them check Content-MD5.
    checksums: checksums ?? (endpoint === undefined ? "supported" : "required"),
    isCreateOnly: create_only ?? true,
  };
}

/** Sets parameters, and keeps the rest of the text as the operator wrote it. */
export function withSettings(url: string, settings: Readonly<Record<string, string>>): string {
  const [place = "", ...query] = url.split("?");
  const kept = query
    .join("?")
    .split("&")
    .filter((part) => part !== "" && !Object.hasOwn(settings, part.split("=")[0] ?? ""));
  return `${place}?${[...kept, ...Object.entries(settings).map((pair) => pair.join("="))].join("&")}`;
}

/**
 * Rejects a URL with a port, a fragment or a repeated parameter. Earlier releases silently ignored those parts, so the
 * hint says where any existing checkpoints are (`place`).
 */
function refuseIgnoredParts(url: URL, place: string): void {
  const effectiveUrl = new URL(url);
  effectiveUrl.port = "";
  effectiveUrl.hash = "";
  const names = [...url.searchParams.keys()];
  const repeated = names.find((name, at) => names.indexOf(name) !== at);
  if (repeated !== undefined)
    effectiveUrl.search = new URLSearchParams(Object.fromEntries(url.searchParams)).toString();
  const refuse = (what: string, remedy: string): never => {
    throw new AppError("object-store", `${url.href} ${what}`, {
      hint: `${remedy} Checkpoints taken with this URL so far are in ${place}; to go on there, write ${effectiveUrl.href}`,
    });
  };
  if (url.port !== "") {
    const intendedUrl = `s3://${url.pathname.slice(1) || "BUCKET"}?endpoint=https://${url.host}`;
    refuse("has a server where the bucket belongs", `For your own server, write ${intendedUrl} (or http://).`);
  }
  if (url.href.includes("#")) refuse('has a "#", which ends a URL', "Leave it out.");
  if (repeated !== undefined) refuse(`has ${repeated} twice`, "Keep one.");
}

function parseUrl(text: string): URL {
  try {
    return new URL(text);
  } catch (cause) {
    throw refusal(`not an s3:// URL: ${messageOf(cause)}`);
  }
}

function refuseCredentials(url: URL): void {
  const hasSecretParameter = [...url.searchParams.keys()].some((name) =>
    /access.?key|secret|token|password|credential/i.test(name),
  );
  if (url.username === "" && url.password === "" && !hasSecretParameter) return;
  throw new AppError("object-store", "the URL of an object store holds a credential", {
    hint: "Remove it; use AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile of ~/.aws/credentials, or a role.",
  });
}

function refusal(message: string): AppError {
  return new AppError("object-store", message, { hint: HINT });
}
