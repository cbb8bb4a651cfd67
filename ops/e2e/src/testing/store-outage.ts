/** A store that is down for one host: it answers with 503, or hangs. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Settings } from "@patina/testkit";
import { onTestFinished, vi } from "vitest";

/** The settings of a host whose store is down until the test ends. */
export async function withStoreDown(how: "fails" | "hangs" = "fails"): Promise<Settings> {
  // Agents inherit these. Without keys, the S3 client would ask the cloud's metadata address.
  for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]) vi.stubEnv(name, "test");
  vi.stubEnv("AWS_PROFILE", undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
  const server = createServer((_, answer) => {
    if (how === "fails") answer.writeHead(503).end("<Error><Code>ServiceUnavailable</Code></Error>");
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { "checkpoint.store": `s3://bucket?endpoint=http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}
