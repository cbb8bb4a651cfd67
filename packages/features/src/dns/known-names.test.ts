/** The DNS thread reports which names are in use, so that the main thread keeps them. */
import { MessageChannel, receiveMessageOnPort } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { KnownNames } from "./known-names.ts";
import { caseSensitiveKey, type ToDnsThread } from "./protocol.ts";
import type { Query } from "./wire.ts";

test("a name whose key changes is reported under its new key", () => {
  const { port1: main, port2: port } = new MessageChannel();
  onTestFinished(() => main.close());
  const names = new KnownNames({ port, nowMs: () => 0, prepare: () => undefined, onResumed: () => undefined });
  const send = (message: ToDnsThread): void => {
    main.postMessage(message);
    names.applyPendingUpdates();
  };
  const keys = [caseSensitiveKey("web"), "web"];
  for (const key of keys) {
    send({ kind: "names", states: new Map([[key, { meaning: "{}", isCurrent: true }]]), answers: [] });
    names.find({ name: "web", lowerName: "web" } as Query);
  }
  send({ kind: "heartbeat" });
  expect(receiveMessageOnPort(main)?.message).toEqual({ kind: "in-use", keys });
});
