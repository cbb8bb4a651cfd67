/** The limit of Node's HTTP server: sends the bytes of a file to every request. Arguments: the port, the file, and optionally an IP. */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";

const [port = "", file = "", ip = "127.0.0.1"] = process.argv.slice(2);
const body = readFileSync(file);
const headers = { "content-type": "application/json", "content-length": body.length };

createServer((_request, response) => response.writeHead(200, headers).end(body)).listen(Number(port), ip);
