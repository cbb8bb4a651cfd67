/** A small server that sends Docker's answers about Compose's containers, and a real registrar that reads it. */
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { join } from "node:path";
import { type Host, PATINA, startProgram } from "@patina/testkit";
import { expect, onTestFinished } from "vitest";
import { SOON } from "./workers.ts";

/** Starts a registrar with a new fleet's flags. Returns functions that act like `docker compose up` and `down`. */
export async function registerCompose(worker: Host) {
  const dir = mkdtempSync(join(worker.dir, "compose-"));
  const socket = join(dir, "sock");
  const containers = new Map<string, object>();
  let events: ServerResponse | undefined;
  const docker = createServer(({ url = "" }, response) => {
    if (url.startsWith("/events")) (events = response).flushHeaders();
    else response.end(JSON.stringify(containers.get(url.split("/")[2] ?? "") ?? [...containers.values()]));
  });
  await once(docker.listen(socket), "listening");
  onTestFinished(() => docker.close().closeAllConnections());
  const flags = ["--agent", `unix:${worker.socket}`, "--state", dir, "--docker", socket, "--compose-names", "project"];
  const registrar = startProgram(process.execPath, [PATINA, "register", ...flags]);
  onTestFinished(async () => registrar.stop());
  await expect.poll(() => events, SOON).toBeDefined();
  const send = (Action: string, ID: string): void =>
    void events?.write(`${JSON.stringify({ Action, Actor: { ID } })}\n`);
  return {
    up(project: string, service: string, port: number, more: Record<string, string> = {}): void {
      const Labels = { "com.docker.compose.project": project, "com.docker.compose.service": service, ...more };
      containers.set(`c${port}`, {
        Id: `c${port}`,
        State: { Status: "running" },
        Config: { Labels: { ...Labels, "com.docker.compose.oneoff": "False" } },
        NetworkSettings: { Ports: { "80/tcp": [{ HostIp: "0.0.0.0", HostPort: String(port) }] } },
      });
      send("start", `c${port}`);
    },
    down(port: number): void {
      containers.delete(`c${port}`);
      send("destroy", `c${port}`);
    },
  };
}
