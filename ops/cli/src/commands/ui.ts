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
import { timingSafeEqual } from "hono/utils/buffer";
import { type CommonOptions, loadFleetForReading, withCommon } from "../options/options.ts";
import { note } from "../output.ts";

const HOST = "127.0.0.1";
const TIMEOUT_MS = 25_000;
/** The dashboard's files need no key, because an agent serves them to everyone too. */
const FILE_PATHS = /^\/ui(\/|$)/;
/** Only the dashboard's paths are forwarded, because the user's credential may allow more than the dashboard needs. */
const DATA_PATHS = /^\/v1\/(overview|apps|explain|regions|timeline)(\/|$)/;
const FORWARDED_HEADERS = ["content-type", "content-security-policy", "x-content-type-options"];

const KEY_HEADER = "patina-ui-key";
const KEY_SCRIPT_PATH = "/key.js";
/**
 * Moves the key from the address bar to the browser's storage, and adds it to the dashboard's requests. That storage
 * belongs to one port, whereas a cookie would also go to every other user's server on this computer.
 */
const KEY_SCRIPT = `{
  const key = new URLSearchParams(location.search).get("key");
  if (key !== null) {
    localStorage.setItem("key", key);
    history.replaceState(null, "", location.pathname);
  }
  const send = fetch;
  window.fetch = (path, init) =>
    send(path, { ...init, headers: { ...init?.headers, "${KEY_HEADER}": localStorage.getItem("key") ?? "" } });
}`;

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
  // Other local users and other websites can also reach the port, so every request for data must carry this random key.
  const key = Buffer.from(newKey()).toString("base64url");
  const app = new Hono().onError((thrown) => problemResponse(thrown));
  app.get("/", (c) => c.redirect(`/ui/${new URL(c.req.url).search}`));
  app.get(KEY_SCRIPT_PATH, (c) => c.body(KEY_SCRIPT, 200, { "content-type": "text/javascript" }));
  app.get("*", async (c) => {
    const { pathname, search } = new URL(c.req.url);
    const isFile = FILE_PATHS.test(pathname);
    if (!isFile && !(await timingSafeEqual(c.req.header(KEY_HEADER) ?? "", key))) {
      throw new AppError("credential-missing", "the key is missing", {
        hint: "Open the whole address that `patina ui` has printed.",
      });
    }
    if (!isFile && !DATA_PATHS.test(pathname)) return c.notFound();
    const path = isFile ? pathname : pathname + search; // The query of the first page has the key.
    const ask = async (): Promise<Response> =>
      authorizedFetch(agent.url + path, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    // If the agent has failed, find another one, and retry once.
    const response = await ask().catch(async () => {
      agent = await findFleetAgent(fleet);
      return ask();
    });
    return withKeyScript(response);
  });
  const server = await serveApi(app, { host: HOST, port }).catch((thrown: unknown) => {
    throw listenError(thrown as NodeJS.ErrnoException, "the dashboard", `${HOST}:${port}`);
  });
  process.stdout.write(`http://${HOST}:${server.port}/ui/?key=${key}\n`);
  note("Open this address. Press Ctrl-C to stop.");
  await Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
  await server.close();
}

async function withKeyScript(response: Response): Promise<Response> {
  const { status, headers } = response;
  const isPage = headers.get("content-type")?.startsWith("text/html") === true;
  const script = `<script src="${KEY_SCRIPT_PATH}"></script>`;
  const body = isPage ? (await response.text()).replace("</head>", `${script}</head>`) : response.body;
  return new Response(body, { status, headers: [...headers].filter(([name]) => FORWARDED_HEADERS.includes(name)) });
}
