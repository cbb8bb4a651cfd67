/** Starts the listeners of the `[corrosion]` section. The code of each is loaded only if it is configured. */
import type { Closing } from "@patina/system";
import { Door } from "./door.js";
import type { ListenerParts } from "./parts.js";

/** Throws `port-in-use` or `config-invalid`. */
export async function startListeners(parts: ListenerParts, closing: Closing): Promise<void> {
  const { address, admin_socket: adminSocket, postgres_address: postgres } = parts.config.corrosion ?? {};
  if ((address ?? adminSocket) !== undefined) await (await import("./corrosion.js")).startCorrosion(parts, closing);
  if (postgres !== undefined) await (await import("./postgres.js")).startPostgres(parts, postgres, closing);
  const open = [address, postgres].filter((it) => it !== undefined && new Door(parts, it).isOpenToOthers);
  const fault = `every host that reaches ${open.join(" or ")} is let in: set corrosion.token or api.access, see ops/guide/security.md`;
  if (open.length > 0) parts.setupFaults.watch("open-listener", () => fault);
}
