/** The name server of a fleet's hosts. It knows the names of `hostNameOf`, which tests make up at any time, and no others. */
import { createSocket } from "node:dgram";
import { type Answer, AUTHORITATIVE_ANSWER, decode, encode, RECURSION_AVAILABLE } from "dns-packet";
import { ipOf } from "../loopback/names.ts";

const DNS_PORT = 53;
const NXDOMAIN = 3;

const socket = createSocket("udp4", (query, { address, port }) => {
  const { id, questions = [] } = decode(query);
  const known = questions.filter(({ name }) => ipOf(name) !== name);
  const answers = known.flatMap(({ name, type }): Answer[] => (type === "A" ? [{ name, type, data: ipOf(name) }] : []));
  const flags = AUTHORITATIVE_ANSWER | RECURSION_AVAILABLE | (known.length === 0 ? NXDOMAIN : 0);
  // The host may have lost power since it asked.
  socket.send(encode({ type: "response", id, flags, questions, answers }), port, address, () => undefined);
});
socket.bind(DNS_PORT, process.argv[2], () => process.stdout.write("listening\n"));
