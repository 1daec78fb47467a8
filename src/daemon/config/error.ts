/** A mistake in the settings. The message is for the person who typed the value. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
}
