"""Runs commands through redis-py's cluster client: a JSON list of them for each line, and a line with their replies.

Arguments: the JSON of the client's options.
"""
import json
import sys

from redis.cluster import RedisCluster

client = RedisCluster(decode_responses=True, **json.loads(sys.argv[1]))


def reply_to(words):
    try:
        reply = client.execute_command(*words)
    except Exception as error:
        return f"failed: {error!r}"
    return "OK" if reply is True else "" if reply is None else str(reply)


for line in sys.stdin:
    print(json.dumps([reply_to(words) for words in json.loads(line)]), flush=True)
