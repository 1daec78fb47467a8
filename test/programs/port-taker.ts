/** Asks for the port that its argument names, and prints the one that it gets. */
import { freePorts } from '../../rig/ports.js';

console.log(String(await freePorts(1, [Number(process.argv[2])])));
