/**
 * Implements `patina ui`, which makes the dashboard available in the user's browser. It runs a small proxy on the
 * loopback address, which forwards the dashboard's requests to an agent and adds the user's credential. The browser
 * therefore needs no certificate or token of its own.
 */
import { once } from "node:events";
import { problemResponse, serveApi } from "@patina/api";
import { authorizedFetch } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { findFleetAgent } from "@patina/operator";
import { listenError, newKey } from "@patina/system";
import type { Command } from "commander";
import { Hono } from "hono";
import { getCookie, setCookie } from "hono/cookie";
import { timingSafeEqual } from "hono/utils/buffer";
import { type CommonOptions, loadFleetForReading, withCommon } from "../options/options.ts";
import { note } from "../output.ts";

const HOST = "127.0.0.1";
const TIMEOUT_MS = 25_000;
/** Only the dashboard's paths are forwarded, because the user's credential may allow more than the dashboard needs. */
const DASHBOARD_PATHS = /^\/(ui|v1\/(overview|apps|explain|regions|timeline))(\/|$)/;
const FORWARDED_HEADERS = ["content-type", "content-security-policy", "x-content-type-options"];

export function addUi(program: Command): void {
  withCommon(program.command("ui"))
    .option("--port <port>", "the port to listen on, or 0 for any free port", "0")
    .action(ui);
}

async function ui(options: CommonOptions & { readonly port: string }): Promise<void> {
  const port = Number(options.port);
  if (!/^\d+$/.test(options.port) || port > 65_535)
    throw new AppError("bad-request", `--port ${options.port}: not a number from 0 to 65535`);
  const fleet = await loadFleetForReading(options);
  let agent = await findFleetAgent(fleet);
  // These requests report a missing permission or a disabled dashboard in the terminal, before the user opens a
  // browser.
  await agent.call(API.getFleet);
  await agent.text("/ui/");
  // Other local users and other websites can also reach the port, so every request must carry this random key.
  const key = Buffer.from(newKey()).toString("base64url");
  const app = new Hono().onError((thrown) => problemResponse(thrown));
  app.get("*", async (c) => {
    // Browsers share cookies between ports, so the cookie's name includes the port.
    const cookieName = `patina-${server.port}`;
    const keyInUrl = c.req.query("key");
    if (!(await timingSafeEqual(keyInUrl ?? getCookie(c, cookieName) ?? "", key))) {
      throw new AppError("credential-missing", "the key is missing", {
        hint: "Open the whole address that `patina ui` has printed.",
      });
    }
    const { pathname, search } = new URL(c.req.url);
    // On the first visit, move the key into a cookie, and redirect so that it leaves the address bar.
    if (keyInUrl !== undefined) setCookie(c, cookieName, key, { httpOnly: true, sameSite: "Strict" });
    if (keyInUrl !== undefined || pathname === "/") return c.redirect("/ui/");
    if (!DASHBOARD_PATHS.test(pathname)) return c.notFound();
    const ask = async (): Promise<Response> =>
      authorizedFetch(agent.url + pathname + search, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    // If the agent has failed, find another one, and retry once.
    const { body, status, headers } = await ask().catch(async () => {
      agent = await findFleetAgent(fleet);
      return ask();
    });
    return new Response(body, { status, headers: [...headers].filter(([name]) => FORWARDED_HEADERS.includes(name)) });
  });
  const server = await serveApi(app, { host: HOST, port }).catch((thrown: unknown) => {
    throw listenError(thrown as NodeJS.ErrnoException, "the dashboard", `${HOST}:${port}`);
  });
  process.stdout.write(`http://${HOST}:${server.port}/ui/?key=${key}\n`);
  note("Open this address. Press Ctrl-C to stop.");
  await Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
  await server.close();
}
