/** Two commands in one checkout prepare it one after the other. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { needsLinux } from "@patina/base/testing";
import { expect, test } from "vitest";

test("a second process waits until the first has ended, even by a kill", needsLinux("abstract sockets"), async () => {
  const said: string[] = [];
  const script = `const { takeTurn } = await import("${new URL("turn.mjs", import.meta.url).href}");
    const turn = takeTurn(process.argv[1]).then(() => console.log("has the turn"));
    if ((await Promise.race([turn, new Promise((resolve) => setImmediate(resolve, "later"))])) === "later") console.log("waits");
    process.stdin.resume();`;
  const directory = randomUUID();
  const start = (name: string) => {
    const child = spawn(process.execPath, ["--input-type=module", "-e", script, directory]);
    child.stdout.on("data", (text: Buffer) => said.push(`${name} ${text.toString().trim()}`));
    return child;
  };
  const first = start("first");
  await once(first.stdout, "data");
  const second = start("second");
  await once(second.stdout, "data");
  first.kill("SIGKILL");
  await once(second.stdout, "data");
  second.kill("SIGKILL");
  expect(said).toEqual(["first has the turn", "second waits", "second has the turn"]);
});
