/** The lockout after wrong passwords, for clients that share an address as behind a load balancer. */
import { afterAll, describe, expect, test } from 'vitest';
import { scratch } from '../../../rig/folders.js';
import { Authenticator, TOO_MANY } from '../../../src/daemon/auth/authenticator.js';
import { freshUser, type User, userWith, withNextPassword, writeUsers } from '../../../src/daemon/auth/users-file.js';
import { clientProof, freshNonce, saltedPassword } from '../../../src/protocol/index.js';

const BALANCER = '192.0.2.1';
const WRONG = 'the user or the password is wrong';
const RIGHTS: Pick<User, 'roles' | 'prefixes'> = { roles: ['read'], prefixes: [''] };

const folder = scratch();
afterAll(() => folder[Symbol.dispose]());

function nodeWith(app: User): Authenticator {
  const file = `${folder.path}/${freshNonce().toString('hex')}.json`;
  writeUsers(file, { app });
  return new Authenticator(file, '', { warn() {}, error() {} });
}

const SIGN_INS = {
  proof: async (node: Authenticator, user: string, password: string) => {
    const hello = { nonce: freshNonce(), user };
    const conversation = { hello, challenge: node.challenge(hello), binding: Buffer.alloc(0) };
    const { salt, iterations } = conversation.challenge;
    return node.check(conversation, clientProof(saltedPassword(password, salt, iterations), conversation), BALANCER);
  },
  password: (node: Authenticator, user: string, password: string) => node.login({ user, password, address: BALANCER }),
};

describe.each(Object.entries(SIGN_INS))('with a %s', (_, signIn) => {
  async function lockOut(node: Authenticator): Promise<void> {
    for (let guess = 0; guess < 10; guess++) expect(await signIn(node, 'app', `guess ${guess}`)).toBe(WRONG);
    expect(await signIn(node, 'app', 'one more')).toBe(TOO_MANY);
  }

  test('a password of henge user works while its address is locked out, and the lockout goes on', async () => {
    const { user, password } = freshUser(RIGHTS);
    const node = nodeWith(user);
    await lockOut(node);
    expect(await signIn(node, 'app', password)).toBeTypeOf('object');
    expect(await signIn(node, 'app', 'another guess')).toBe(TOO_MANY);
  });

  test('a chosen password is not checked during the lockout, so it cannot be guessed', async () => {
    const node = nodeWith(userWith('summer', RIGHTS));
    expect(await signIn(node, 'app', 'summer')).toBeTypeOf('object');
    await lockOut(node);
    expect(await signIn(node, 'app', 'summer')).toBe(TOO_MANY);
  });

  test('a rotation does not open a chosen password to guesses', async () => {
    const { user, password } = withNextPassword(userWith('summer', RIGHTS));
    const node = nodeWith(user);
    expect(await signIn(node, 'app', 'summer')).toBeTypeOf('object');
    await lockOut(node);
    expect(await signIn(node, 'app', 'summer')).toBe(TOO_MANY);
    expect(await signIn(node, 'app', password)).toBeTypeOf('object');
  });

  test('a replaced password does not work, even if its digest was left in the file', async () => {
    const { user, password } = freshUser(RIGHTS);
    const node = nodeWith({ ...user, ...userWith('its successor', RIGHTS) });
    expect(await signIn(node, 'app', password)).toBe(WRONG);
    expect(await signIn(node, 'app', 'its successor')).toBeTypeOf('object');
  });
});

test.each([
  ['one address', () => BALANCER],
  ['one IPv6 network', (at: number) => `2001:db8::${at + 1}`],
])('guesses that come together from %s count like those that come in turn', async (_, addressOf) => {
  const node = nodeWith(userWith('summer', RIGHTS));
  await node.login({ user: 'app', password: 'summer', address: BALANCER });
  const passwords = [...Array.from({ length: 11 }, (_, at) => `guess ${at}`), 'summer'];
  const logins = passwords.map((password, at) => node.login({ user: 'app', password, address: addressOf(at) }));
  expect(await Promise.all(logins)).toEqual([...Array(10).fill(WRONG), TOO_MANY, TOO_MANY]);
});
