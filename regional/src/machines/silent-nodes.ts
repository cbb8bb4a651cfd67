/** Keeps the surely silent nodes in the agent's directory, so that its restart in a minority brings no dead machine back. */
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { readJsonFile, writeDurably } from "@patina/system";
import { z } from "zod";
import type { SilentNodes } from "./host-agent.js";

export function silentNodesIn({ config, log }: Pick<Daemon, "config" | "log">): SilentNodes {
  const path = join(config.node_dir, "silent.json");
  return {
    read: () => {
      try {
        return z.array(z.string()).parse(readJsonFile(path, { code: "config-invalid" }));
      } catch {
        return []; // Without the file, the routers' word remains.
      }
    },
    keep: (nodes) => {
      try {
        writeDurably(path, JSON.stringify(nodes));
      } catch (err) {
        log.warn({ err }, "cannot keep the silent members for the next start");
      }
    },
  };
}
