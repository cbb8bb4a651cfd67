/** An agent in the test's process, with Corrosion's listeners. */
import { join } from "node:path";
import { type Wanted, WholeAgent } from "@patina/daemon/testing";
import { corrosion as feature } from "../feature.ts";

export async function startAgent(
  schemaSql: string,
  wanted: Wanted & { readonly token?: string } = {},
): Promise<WholeAgent> {
  const { token } = wanted;
  const sections = (address: string, dir: string): object => ({
    corrosion: { address, admin_socket: join(dir, "admin.sock"), token },
  });
  return WholeAgent.start(schemaSql, { ...wanted, feature, sections });
}

export function urlOf({ port }: WholeAgent): string {
  return `http://127.0.0.1:${port}`;
}
