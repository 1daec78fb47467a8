/**
 * A preload that makes Linux pass for the system in PRETENDED_PLATFORM. It ends the process at the first use of an
 * addon, a special file or a listener beyond loopback, and for Windows of the shell or a process group.
 */
const childProcess = require('node:child_process');
const fs = require('node:fs');
const net = require('node:net');

const platform = process.env.PRETENDED_PLATFORM;

function forbid(owner, name, isForbidden) {
  owner[name] = new Proxy(owner[name], {
    apply(original, self, words) {
      if (!isForbidden(...words)) return Reflect.apply(original, self, words);
      console.error(`${platform} cannot run ${name}(${words[0]})`);
      return process.exit(70);
    },
  });
}

if (platform !== 'linux') {
  Object.defineProperty(process, 'platform', { value: platform });
  const isSpecial = (path) => /^\/(proc|sys|dev|run)\//.test(String(path));
  for (const name of ['open', 'readFile', 'writeFile', 'readdir', 'readlink', 'stat']) {
    forbid(fs, `${name}Sync`, isSpecial);
    forbid(fs.promises, name, isSpecial);
  }
  forbid(process, 'dlopen', () => true);
  forbid(net.Server.prototype, 'listen', (_port, host) => host !== '127.0.0.1');
}
if (platform === 'win32') {
  process.getuid = undefined;
  forbid(childProcess, 'spawn', (program, _words, options) => program === '/bin/sh' || options?.detached);
}
