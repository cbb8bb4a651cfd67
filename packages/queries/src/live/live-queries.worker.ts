/**
 * The entry point of the thread that evaluates all live queries (SQL subscriptions), so that they cannot block the
 * agent's main thread. It receives clients' requests and the keys of changed rows from `LiveQueriesHost`, and sends
 * back the changes of each query's result. It updates queries incrementally on one read-only connection, and writes the
 * journal from which clients resume. Full runs of a query go to child processes.
 */
import { dirname, join } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import { must } from "@patina/base";
import { Database } from "@patina/sqlite";
import { newCounter, systemNow } from "@patina/system";
import { Journal } from "../engine/journal.ts";
import { unknownQuery } from "../engine/limits.ts";
import { LiveQueries } from "../engine/live-queries.ts";
import { Subscribers } from "./subscribers.ts";
import { JournalFile } from "./journal-file.ts";
import { failureOf, type FromThread, type LiveReply, type LiveRequest, type LiveThreadData } from "./protocol.ts";
import { newLiveQueryId } from "./query-id.ts";
import { RunPool } from "./runs/run-pool.ts";

const port = must(parentPort, "a parent thread");
const { path, config, firstChangeId } = workerData as LiveThreadData;
const send = (message: FromThread): void => port.postMessage(message);

const db = new Database(path, { readonly: true, fileMustExist: true });
const file = new JournalFile(join(dirname(path), "live.db"), (text) => send({ kind: "warning", text }));
const runs = new RunPool(path, config);

// `live` evaluates the queries, and `subscribers` attaches clients to them. Each needs the other, but the callbacks
// that use `subscribers` cannot run before both exist, because no query starts until a client joins.
const live = new LiveQueries({
  db,
  journal: new Journal(file.open(), config, (thrown) => file.fallBackToMemory(thrown)),
  limits: config,
  newId: newLiveQueryId,
  newFirstChangeId: () => firstChangeId ?? newCounter(),
  nowMs: () => systemNow().monotonicMs,
  pause: async () => new Promise((resolve) => setImmediate(resolve)),
  run: async (id, buildRequest) => {
    const caller = subscribers.lastCallerOf(id); // API callers take turns at the child processes.
    return runs.run(id, caller, buildRequest);
  },
  onChanges: (queryChanges) => {
    send({
      kind: "changed",
      queries: queryChanges.map(({ id, run, lines }) => ({ id, run, lines: lines.join(""), count: lines.length })),
    });
  },
  // A full run has finished, so the clients' rows are consistent.
  onExact: (id) => send({ kind: "exact", id }),
  // The query has no clients and is no longer updated, so cancel its run.
  onDormant: (id) => runs.cancelAndForget(id, unknownQuery(id)),
  onEnded: (id, error) => {
    runs.cancelAndForget(id, error);
    subscribers.onEnded(id);
    send({ kind: "ended", id, failure: failureOf(error) });
  },
});
const subscribers: Subscribers = new Subscribers(live, config);

setInterval(() => live.poll(), config.pollMs); // Reruns the queries of tables whose changes are not reported.
process.on("exit", () => void runs.close()); // A thread that fails must leave no busy process behind.

async function perform(request: LiveRequest, reply: (reply: LiveReply) => void): Promise<void> {
  switch (request.kind) {
    case "join":
      return subscribers.join(request, reply);
    case "rows":
      return reply(subscribers.nextRows(request.client));
    case "list": {
      const queries = live.list().map(({ keyedMs: incrementalUpdateMs, ...query }) => ({
        ...query,
        msPerSecond: runs.costOf(query.id, incrementalUpdateMs),
      }));
      return reply({ kind: "listed", queries });
    }
    case "leave":
      subscribers.leave(request.client);
      break;
    case "changes":
      if (request.hasNewSchema) live.onNewSchema();
      // These tables have too many changed keys to list.
      for (const table of request.overflown) live.onUnknownChanges(table);
      live.onChanges(request.changes);
      // The clients of these queries have waited too long for a consistent result, which a full run guarantees.
      for (const id of request.overdue) live.runWhole(id);
      // `running` lists the queries that are not up to date yet. If `isAwake` is false, no changes need to be sent.
      return reply({ kind: "applied", running: live.running(), isAwake: live.hasActiveQueries });
    case "stop":
      await runs.close();
      file.close();
      process.exit(0); // Ends only this thread, and before anything could touch the closed journal.
  }
  reply({ kind: "done" });
}

port.on("message", ([requestId, request]: [number, LiveRequest]) => {
  const reply = (answer: LiveReply): void => send({ kind: "reply", to: requestId, reply: answer });
  perform(request, reply).catch((thrown: unknown) => reply({ kind: "failed", failure: failureOf(thrown) }));
});
