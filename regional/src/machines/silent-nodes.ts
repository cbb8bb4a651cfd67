/** Keeps the surely silent nodes in the agent's directory, so that its restart in a minority brings no dead machine back. */
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { BackgroundFile, readJsonFile } from "@patina/system";
import { z } from "zod";
import type { SilentNodes } from "./host-agent.js";

export function silentNodesIn(daemon: Pick<Daemon, "config" | "log" | "onStop">): SilentNodes {
  const path = join(daemon.config.node_dir, "silent.json");
  const file = new BackgroundFile(path, (err) => {
    if (err !== undefined) daemon.log.warn({ err }, "cannot keep the silent members for the next start");
  });
  daemon.onStop(async () => file.settled());
  return {
    read: () => {
      try {
        return z.array(z.string()).parse(readJsonFile(path, { code: "config-invalid" }));
      } catch {
        return []; // Without the file, the routers' word remains.
      }
    },
    keep: (nodes) => file.write(JSON.stringify(nodes)),
  };
}
