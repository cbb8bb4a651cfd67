/** Tells whether this host names a proxy that requests to a store do not use. */
import { hostSettings } from "@patina/system";
import { whyIgnored } from "./proxy-choice.js";
import { parseS3Url } from "./s3-url.js";

/** A warning with its remedy. Undefined without one, and for a store that is not S3. Makes no request. */
export function ignoredProxy(store: string): string | undefined {
  if (!/^s3:/i.test(store)) return undefined;
  const { endpoint, region, bucket, isPathStyle } = parseS3Url(store);
  const server = new URL(endpoint ?? "https://s3.amazonaws.com");
  // The setters leave the name as it is if the result would be no name, as for a server that is given by its address.
  if (endpoint === undefined && region !== undefined) server.hostname = `s3.${region}.amazonaws.com`;
  if (!isPathStyle) server.hostname = `${bucket}.${server.hostname}`;
  return whyIgnored(server, hostSettings());
}
