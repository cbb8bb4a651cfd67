/** A HEAD of an endless stream. */
import { Hono } from "hono";
import { stream } from "hono/streaming";
import { expect, test } from "vitest";
import { endBodyOfHead } from "./head-body.ts";
import { serveApi } from "./server.ts";

test("gets the headers of a GET, and the stream ends", async () => {
  const app = new Hono();
  app.use(endBodyOfHead);
  let onGone = (): void => undefined;
  const gone = new Promise<void>((resolve) => (onGone = resolve));
  app.get("/events", (c) => {
    c.header("content-type", "application/x-ndjson");
    return stream(c, async (out) => {
      out.onAbort(onGone);
      await gone;
    });
  });
  const server = await serveApi(app, { host: "127.0.0.1", port: 0 });
  const response = await fetch(`http://127.0.0.1:${server.port}/events`, { method: "HEAD" });
  expect(response.headers.get("content-type")).toBe("application/x-ndjson");
  await gone;
  await server.close();
});
