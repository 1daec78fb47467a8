/** deploy/henge.service, run by systemd itself. */
import { expect, test } from 'vitest';
import { Network } from '../../rig/network/index.js';
import { mayPartition } from '../support/network.js';
import { maySystemd, TestSystemd } from '../support/systemd.js';

const SETTINGS = [
  'memory: 32mb',
  'workers: 1',
  'listen: 0.0.0.0:7411',
  'insecure: true',
  'registry: dir:/var/lib/henge/own-registry',
].join('\\n');
const POLL_TIMEOUT = { timeout: 30_000, interval: 100 };

test.skipIf(!maySystemd || !mayPartition)(
  'a node under systemd keeps its data when its daemon is killed, and stops when asked to',
  async () => {
    await using network = await Network.open();
    await using systemd = await TestSystemd.boot(await network.addHost());
    systemd.run(`useradd --system henge; mkdir -p /etc/henge; printf '${SETTINGS}\\n' >/etc/henge/henge.yaml`);
    systemd.run(
      'cp /opt/henge/deploy/henge.service /etc/systemd/system; systemctl daemon-reload; systemctl start henge',
    );
    await expect.poll(() => systemd.run('henge set key value'), POLL_TIMEOUT).toBe('stored');
    // The unit does not override the settings of the file.
    expect(systemd.run('ls /var/lib/henge')).toBe('own-registry');

    const mainPid = (): string => systemd.run('systemctl show --property=MainPID --value henge');
    const killed = mainPid();
    systemd.run(`kill -KILL ${killed}`);
    expect(systemd.run('henge get key')).toBe('value');
    await expect.poll(mainPid, POLL_TIMEOUT).not.toMatch(new RegExp(`^(0|${killed})$`));
    await expect.poll(() => systemd.run('henge status >/dev/null; echo $?'), POLL_TIMEOUT).toBe('0');
    expect(systemd.run('henge get key')).toBe('value');
    expect(systemd.run('journalctl --unit=henge --output=cat')).toContain('"origin":"adopted"');

    systemd.run('systemctl stop henge');
    expect(systemd.run('systemctl show --property=Result,ActiveState henge')).toBe(
      'Result=success\nActiveState=inactive',
    );
    expect(systemd.run('pgrep --uid henge')).toBe('');
  },
);
