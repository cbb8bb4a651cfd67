/** A change that needs both state files is not left half applied. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readService } from "@patina/consul-protocol";
import { Registrations } from "./registrations.ts";

test("a deregistration whose second write fails has no effect, and can be retried", () => {
  const place = { dir: mkdtempSync(join(tmpdir(), "patina-registrations-")), worker: "w" };
  onTestFinished(() => rmSync(place.dir, { recursive: true }));
  const registrations = new Registrations(place);
  registrations.register(readService({ Name: "web" }, "request").service, false);
  registrations.setMaintenance("web", "upgrade");
  const before = registrations.listing();

  const additions = join(place.dir, "additions-w.json");
  rmSync(additions);
  mkdirSync(additions);
  expect(() => registrations.deregister("web")).toThrow("additions-w.json");
  rmSync(additions, { recursive: true });
  expect(registrations.listing()).toEqual(before);
  expect(new Registrations(place).listing().services).toEqual(before.services);

  expect(registrations.deregister("web")).toBe(true);
  const { services, maintenance } = new Registrations(place).listing();
  expect([services, maintenance?.size]).toEqual([[], 0]);
});
