/** A watch over HTTP while its app does not change. */
import { must } from "@patina/base";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { Hono } from "hono";
import { expect, onTestFinished, test } from "vitest";
import { serveRegion } from "../testing/served-region.ts";
import { streamWatch } from "./watch-routes.ts";
import { Watches } from "./watches.ts";

test("a quiet watch shows that it is alive, and its next line is still JSON", async () => {
  const region = await serveRegion();
  const watches = new Watches({ view: region.router.view, rules, isOff: () => false });
  onTestFinished(async () => {
    watches.close();
    await region.close();
  });
  region.place("web", [{ id: "a", address: "10.0.0.1:80" }]);
  const app = new Hono().get("/", async (c) => streamWatch(c, watches, "web", 10));
  let text = "";
  for await (const piece of must((await app.request("/")).body, "a body").pipeThrough(new TextDecoderStream())) {
    text += piece;
    if (text.endsWith("\n   ")) region.place("web", [{ id: "b", address: "10.0.0.2:80" }]);
    if (text.includes("10.0.0.2")) break;
  }
  const last = must(text.trimEnd().split("\n").at(-1), "a line");
  expect(last).toMatch(/^ {3,}\{/);
  expect(JSON.parse(last)).toMatchObject({ endpoints: [{ id: "b" }] });
});

test("a watch that asks for ages gets one after its snapshot, and as each keep-alive", async () => {
  const region = await serveRegion();
  const watches = new Watches({ view: region.router.view, rules, isOff: () => false });
  onTestFinished(async () => {
    watches.close();
    await region.close();
  });
  region.place("web", [{ id: "a", address: "10.0.0.1:80" }]);
  const app = new Hono().get("/", async (c) => streamWatch(c, watches, "web", 10));
  const firstLines = async (query: string, count: number): Promise<Record<string, unknown>[]> => {
    const { body, headers } = await app.request(`/?ages=true${query}`);
    expect(headers.get("patina-ages")).toBe("true");
    let text = "";
    for await (const piece of must(body, "a body").pipeThrough(new TextDecoderStream()))
      if ((text += piece).split("\n").length > count) break;
    return text.split("\n", count).map((line) => JSON.parse(line) as Record<string, unknown>);
  };
  const age = { ageMs: expect.any(Number), openMs: expect.any(Number) };
  const lines = await firstLines("", 3);
  expect(lines).toMatchObject([{ snapshot: { app: "web" } }, age, age]);
  expect(await firstLines(`&from=${String(lines[0]?.["token"])}`, 1)).toEqual([age]);
});
