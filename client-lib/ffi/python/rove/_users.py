"""The login of a backend's user, which takes a function and so cannot be generated."""

import inspect
import typing

if typing.TYPE_CHECKING:
    # The build generates this module.
    from ._rove import Client, Options  # type: ignore[import-not-found, unused-ignore]


class LogsInUsers:
    """The base class of `Client` with `log_in_as_user`."""

    @classmethod
    async def log_in_as_user(
        cls,
        server: str,
        user_id: str,
        fetch_token: typing.Callable[[], typing.Union[str, typing.Awaitable[str]]],
        options: "Options",
    ) -> "Client":
        """Returns the client of one of your backend's users. Call it at each start.

        If the user is logged in on this device, the call needs no token and no network. Otherwise
        it calls `fetch_token`, and once more if the server refuses the token. The token of another
        user fails with `RoveError.InvalidInput`.

        Each user has a store of its own beside `options.store`. Calls for a user whose client is
        open share that client, so one `close` closes it for all.
        """
        # The generated module imports this one.
        from ._rove import Client, ErrorCode, RoveError

        async def log_in() -> Client:
            token = fetch_token()
            token = await token if inspect.isawaitable(token) else token
            return await Client.open_as_user(server, user_id, token, options)

        try:
            return await Client.open_as_user(server, user_id, None, options)
        except RoveError.LoggedOut:
            pass
        try:
            return await log_in()
        except RoveError.Refused as error:
            if error.code not in (ErrorCode.UNAUTHENTICATED, ErrorCode.REVOKED):
                raise
        return await log_in()
