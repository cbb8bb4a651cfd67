/** If checks of the store overlap, the one that started last decides. */
import { AppError } from "@patina/base";
import { createLogger } from "@patina/telemetry";
import { expect, test } from "vitest";
import { StoreWatch } from "./store-watch.ts";

test("a slow success does not hide a later failure", async () => {
  const requests: { resolve: (result: undefined) => void; reject: (error: Error) => void }[] = [];
  const keepKey = () => new Promise<undefined>((resolve, reject) => void requests.push({ resolve, reject }));
  const watch = new StoreWatch({ maintainKeyRecords: keepKey }, createLogger("silent", "test"));
  const [slow, later] = [watch.check(), watch.check()];
  requests[1]?.reject(new AppError("checkpoint-damaged", "the key record is damaged"));
  await later;
  requests[0]?.resolve(undefined);
  await slow;
  expect(watch.fault).toContain("the key record is damaged");
  const next = watch.check();
  requests[2]?.resolve(undefined);
  await next;
  expect(watch.fault).toBeUndefined();
});
