/** Which requests of a command carry a token, and when the command warns about it. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { PatinaClient, useIdentity } from "@patina/api/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { useCaller } from "./caller.ts";

test("only listed URLs get the token, and each kind of exposure causes one warning", async () => {
  const server = createServer(({ headers }, response) => response.end(headers.authorization));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => {
    stderr.mockRestore();
    useIdentity(undefined);
    server.close().closeAllConnections();
  });
  const { port } = server.address() as AddressInfo;
  // The second address also leads to this server, but does not count as loopback.
  const [local, remote] = [`http://127.0.0.1:${port}`, `http://0.0.0.0:${port}`];
  const sentTo = async (api: string, path = "/v1/fleet"): Promise<string> => new PatinaClient(api).text(path);
  const regions = { iad: [{ name: "iad-1", api: local }] };

  useCaller({ regions, global: [] }, { PATINA_TOKEN: "secret" });
  expect([await sentTo(local), await sentTo(local, "/livez"), await sentTo(remote)]).toEqual(["Bearer secret", "", ""]);
  expect(stderr).not.toHaveBeenCalled();

  useCaller({ regions, global: [{ name: "global-1", api: remote }] }, { PATINA_TOKEN: "secret" });
  expect([await sentTo(remote), await sentTo(remote)]).toEqual(["Bearer secret", "Bearer secret"]);
  expect(stderr.mock.calls).toEqual([[expect.stringContaining("several")], [expect.stringContaining("unencrypted")]]);
});
