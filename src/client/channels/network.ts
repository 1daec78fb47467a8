/** The carrier of a real client: a publisher and a listener, each with a line of its own. */

import type { Carrier } from './channels.js';
import type { Cluster } from './dialer.js';
import { Listener } from './listener.js';
import { Publisher } from './publisher.js';
import type { Topics } from './topics.js';

export function networkCarrier(cluster: Cluster, topics: Topics): Carrier {
  const publisher = new Publisher(cluster);
  const listener = new Listener(cluster, topics);
  return {
    get awaited() {
      return publisher.awaited;
    },
    publish: (channel, value, deadlineMs) => publisher.publish(channel, value, deadlineMs),
    listen: (topic) => listener.listen(topic),
    unlisten: (topic) => listener.unlisten(topic),
    look(error) {
      publisher.look(error);
      listener.look();
    },
    close() {
      publisher.close();
      listener.close();
    },
  };
}
