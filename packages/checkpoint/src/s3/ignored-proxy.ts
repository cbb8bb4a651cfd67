/**
 * Detects that this host's environment names an HTTP proxy which requests to the S3 store will not use. Checks such as
 * `patina checkpoint doctor` warn about this, because a host that can only reach the store through the proxy would
 * otherwise just time out.
 */
import { hostSettings } from "@patina/system";
import { whyIgnored } from "./proxy-choice.ts";
import { parseS3Url } from "./s3-url.ts";

/** Returns a warning with a remedy, or undefined if no proxy is ignored or the store is not S3. It sends no request. */
export function ignoredProxyWarning(store: string): string | undefined {
  if (!/^s3:/i.test(store)) return undefined;
  const { endpoint, region, bucket, isPathStyle } = parseS3Url(store);
  const server = new URL(endpoint ?? "https://s3.amazonaws.com");
  // Work out the host that the SDK will contact. The `hostname` setter ignores invalid names, so an IP address stays
  // unchanged.
  if (endpoint === undefined && region !== undefined) server.hostname = `s3.${region}.amazonaws.com`;
  if (!isPathStyle) server.hostname = `${bucket}.${server.hostname}`;
  return whyIgnored(server, hostSettings());
}
