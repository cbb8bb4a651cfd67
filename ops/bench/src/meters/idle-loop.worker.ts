/** The thread of `IdleLoop`. */
import { parentPort } from "node:worker_threads";
import { must } from "@patina/base";
import { LoopWatch } from "./loop-watch.ts";

const port = must(parentPort, "a parent thread");
const loop = new LoopWatch();

port.on("message", (order: "begin" | "end") => (order === "begin" ? loop.begin() : port.postMessage(loop.end())));
port.postMessage("ready");
