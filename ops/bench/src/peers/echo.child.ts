/** The least that Node needs for a datagram: sends each one back. Argument: the port. */
import { createSocket } from "node:dgram";

const socket = createSocket("udp4");
socket.on("message", (message, from) => socket.send(message, from.port, from.address));
socket.bind(Number(process.argv[2]), "127.0.0.1");
