/** A process of the simulator. It runs the tasks that main.ts sends it one by one, and responds to each. */
import './world/sleep.js';
import { run, type Task } from './tasks.js';

process.on('message', async (task: Task) => process.send?.(await run(task)));
// The clients of past worlds would keep it alive for their late deletes.
process.on('disconnect', () => process.exit());
// Ctrl-C reaches the whole process group. This process ignores it, and ends when main.ts ends and closes the channel.
process.on('SIGINT', () => {});
