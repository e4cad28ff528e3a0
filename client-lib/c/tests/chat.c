/* Chats with a real server, and misuses the API: chat ADDRESS. scripts/suites/c.sh runs it. */
#include <pthread.h>
#include <rove.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHECK(condition) check(condition, #condition, __LINE__)
#define PASSWORD "correct horse"

static const char *address;
static pthread_t main_thread;

static void check(bool holds, const char *condition, int line) {
    if (holds) return;
    fprintf(stderr, "chat.c:%d: %s\n", line, condition);
    abort();
}

typedef struct {
    sem_t ended;
    atomic_int answers;
    rove_call_id id;
    bool is_error;
    char *json;
} Call;

static void keep(void *context, bool is_error, const char *json, size_t length) {
    Call *call = context;
    CHECK(!pthread_equal(pthread_self(), main_thread));
    CHECK(strlen(json) == length);
    CHECK(call->answers++ == 0);
    call->is_error = is_error;
    call->json = strdup(json);
    sem_post(&call->ended);
}

static Call *new_call(void) {
    Call *call = calloc(1, sizeof *call);
    sem_init(&call->ended, 0, 0);
    return call;
}

/* The arguments are a format of printf, with ' in place of ". */
static Call *start(rove_client client, const char *name, const char *format, ...) {
    char arguments[1024];
    va_list values;
    va_start(values, format);
    vsnprintf(arguments, sizeof arguments, format, values);
    va_end(values);
    for (char *at = arguments; (at = strchr(at, '\''));) *at = '"';
    Call *call = new_call();
    CHECK(rove_call(client, name, arguments, keep, call, &call->id) == ROVE_OK);
    /* The library has its own copy. */
    memset(arguments, '?', sizeof arguments);
    return call;
}

/* Waits for the answer, which must contain `part`. The caller frees it. */
static char *answer(Call *call, bool is_error, const char *part) {
    sem_wait(&call->ended);
    char *json = call->json;
    if (call->is_error != is_error || !strstr(json, part)) {
        fprintf(stderr, "expected %s with %s, and got %s\n", is_error ? "an error" : "a result", part, json);
        abort();
    }
    free(call);
    return json;
}

static void succeeds(Call *call, const char *part) { free(answer(call, false, part)); }
static void fails(Call *call, const char *part) { free(answer(call, true, part)); }

static rove_client open_with(const char *options) {
    rove_client client = 0;
    CHECK(rove_open(options, &client) == ROVE_OK && client != 0);
    return client;
}

static void close_and_wait(rove_client client) {
    Call *call = new_call();
    CHECK(rove_close(client, keep, call) == ROVE_OK);
    succeeds(call, "null");
}

static Call *sign_up(rove_client client, const char *handle) {
    return start(client, "signUp", "{'server': '%s', 'handle': '%s', 'password': '" PASSWORD "'}", address, handle);
}

/* Follows a timeline until it shows `part`. */
static void await_in_timeline(rove_client client, int handle, const char *chat, const char *part) {
    for (bool is_there = false; !is_there;) {
        Call *next = start(client, "next", "{'handle': %d, 'shows': 'timeline', 'conversation': %s}", handle, chat);
        char *changes = answer(next, false, "changes");
        is_there = strstr(changes, part);
        free(changes);
    }
}

static void bad_arguments_are_errors(void) {
    rove_client client = 0;
    CHECK(rove_open(NULL, &client) == ROVE_NULL_ARGUMENT);
    CHECK(rove_open("{}", NULL) == ROVE_NULL_ARGUMENT);
    const char *invalid[][2] = {
        {"", "invalid JSON"}, {"{}", "there is no store"}, {"{\"store\": 1}", "`store`"}, {"{\"ap\": 1}", "`ap`"}};
    for (size_t at = 0; at < sizeof invalid / sizeof *invalid; at++) {
        client = open_with(invalid[at][0]);
        fails(start(client, "attach", "{}"), invalid[at][1]);
        close_and_wait(client);
    }

    client = open_with("{\"store\": \"empty.db\"}");
    CHECK(rove_call(client, NULL, "{}", keep, NULL, NULL) == ROVE_NULL_ARGUMENT);
    CHECK(rove_call(client, "attach", "{}", NULL, NULL, NULL) == ROVE_NULL_ARGUMENT);
    CHECK(rove_cancel(client, 0) == ROVE_OK);
    fails(start(client, "attach", "{}"), "\"loggedOut\"");
    fails(start(client, "notes", "{}"), "has no account yet");
    fails(start(client, "attach", "{'a': '\xff'}"), "invalid JSON");
    fails(start(client, "signUp", "{'server': '%s', 'handle': 7}", address), "`handle` is missing or invalid");
    fails(start(client, "send", "{'text': 'a', 'keep_seconds': 5}"), "no field `keep_seconds`");
    fails(start(client, "sendFiles", "{'files': [{'path': 'a'}, {'Name': 'b'}]}"), "no field `Name`");
    fails(start(client, "next", "{'handle': 1, 'shows': 'state', 'items': 5}"), "no field `items`");
    fails(start(client, "updateDraft", "{'base': {'thred': 2}}"), "no field `thred`");
    fails(start(client, "logIn", "{'keep': true}"), "no field `keep`");
    close_and_wait(client);

    rove_client invalid_numbers[] = {client, 0, UINT64_MAX};
    for (size_t at = 0; at < 3; at++) {
        CHECK(rove_call(invalid_numbers[at], "attach", NULL, keep, NULL, NULL) == ROVE_CLOSED);
        CHECK(rove_cancel(invalid_numbers[at], 1) == ROVE_CLOSED);
        CHECK(rove_close(invalid_numbers[at], keep, NULL) == ROVE_CLOSED);
    }
}

static void messages_keep_their_order(rove_client alice, rove_client bob, const char *chat) {
    enum { COUNT = 300 };
    Call *sends[COUNT];
    for (int at = 0; at < COUNT; at++) sends[at] = start(alice, "send", "{'conversation': %s, 'text': '<%d>'}", chat, at);
    for (int at = 0; at < COUNT; at++) succeeds(sends[at], "\"");
    await_in_timeline(bob, 1, chat, "<299>");

    char *items = answer(start(bob, "items", "{'conversation': %s, 'last': 1000}", chat), false, "<299>");
    const char *previous = items;
    for (int at = 250; at < COUNT; at++) {
        char text[16];
        snprintf(text, sizeof text, "<%d>", at);
        CHECK((previous = strstr(previous, text)) != NULL);
    }
    free(items);
}

static void a_cancelled_wait_loses_nothing(rove_client alice, rove_client bob, const char *chat) {
    succeeds(start(bob, "next", "{'handle': 2, 'shows': 'summary', 'conversation': %s}", chat), "alice");
    Call *waiting = start(bob, "next", "{'handle': 3, 'shows': 'signals', 'conversation': %s}", chat);
    CHECK(rove_cancel(bob, waiting->id) == ROVE_OK);
    fails(waiting, "\"cancelled\"");

    for (int round = 0; round < 20; round++) {
        char text[32];
        snprintf(text, sizeof text, "Grüße 👋 %d.", round);
        Call *next = start(bob, "next", "{'handle': 1}");
        char *item = answer(start(alice, "send", "{'conversation': %s, 'text': '%s'}", chat, text), false, "\"");
        if (round % 2) succeeds(start(alice, "posted", "{'item': %s}", item), "");
        free(item);
        CHECK(rove_cancel(bob, next->id) == ROVE_OK);
        sem_wait(&next->ended);
        if (!strstr(next->json, text)) await_in_timeline(bob, 1, chat, text);
        free(next->json);
        free(next);
    }
}

static void files_travel_by_path(rove_client alice, rove_client bob, const char *chat) {
    FILE *file = fopen("menu.txt", "w");
    fputs("soup", file);
    fclose(file);
    fails(start(alice, "sendFiles", "{'conversation': %s, 'files': [{'path': 'missing'}]}", chat), "cannot be read");
    succeeds(start(alice, "sendFiles", "{'conversation': %s, 'files': [{'path': 'menu.txt'}]}", chat), "\"");
    await_in_timeline(bob, 1, chat, "menu.txt");

    char *items = answer(start(bob, "items", "{'conversation': %s, 'last': 1}", chat), false, "menu.txt");
    char id[200];
    CHECK(sscanf(strstr(items, "\"files\":"), "\"files\":[{\"id\":\"%199[^\"]", id) == 1);
    free(items);
    succeeds(start(bob, "readFile", "{'id': '%s', 'start': 0, 'end': 9}", id), "{\"base64\":\"c291cA==\"}");
    succeeds(start(bob, "saveFile", "{'id': '%s', 'path': 'saved.txt'}", id), "saved.txt");
    CHECK(remove("saved.txt") == 0);
}

/* Closes its own client, as a callback may. */
static rove_client closing;
static void close_from_callback(void *context, bool is_error, const char *json, size_t length) {
    (void)is_error, (void)json, (void)length;
    CHECK(rove_close(closing, keep, context) == ROVE_OK);
}

static void a_close_answers_all_calls_and_keeps_posts(rove_client alice, rove_client bob, const char *chat) {
    Call *waiting = start(alice, "next", "{'handle': 1, 'shows': 'signals', 'conversation': %s}", chat);
    Call *last = start(alice, "send", "{'conversation': %s, 'text': 'last words'}", chat);
    close_and_wait(alice);
    CHECK(waiting->answers == 1 && last->answers == 1);
    fails(waiting, "\"closed\"");
    succeeds(last, "\"");

    closing = open_with("{\"store\": \"alice.db\"}");
    succeeds(start(closing, "attach", "{}"), "\"alice\"");
    await_in_timeline(bob, 1, chat, "last words");
    Call *closed = new_call();
    CHECK(rove_call(closing, "devices", NULL, close_from_callback, closed, NULL) == ROVE_OK);
    succeeds(closed, "null");
}

int main(int count, char **words) {
    CHECK(count == 2);
    address = words[1];
    main_thread = pthread_self();
    bad_arguments_are_errors();

    rove_client alice = open_with("{\"store\": \"alice.db\", \"deviceName\": \"C program\"}");
    rove_client bob = open_with("{\"store\": \"bob.db\"}");
    succeeds(sign_up(bob, "bob"), "\"bob\"");
    /* A call after a login waits for it. */
    Call *entering = sign_up(alice, "alice");
    char *chat = answer(start(alice, "createDirect", "{'handle': 'bob'}"), false, "\"");
    succeeds(entering, "\"alice\"");
    succeeds(start(alice, "devices", "{}"), "C program");
    fails(start(alice, "fly", "{}"), "there is no call `fly`");
    fails(start(alice, "send", "{'conversation': 'x', 'text': 'a'}"), "`conversation` is missing or invalid");
    fails(start(alice, "next", "{'handle': 9, 'shows': 'nothing'}"), "`shows`");

    messages_keep_their_order(alice, bob, chat);
    a_cancelled_wait_loses_nothing(alice, bob, chat);
    files_travel_by_path(alice, bob, chat);
    a_close_answers_all_calls_and_keeps_posts(alice, bob, chat);
    succeeds(start(bob, "logOut", "{}"), "true");
    fails(start(bob, "items", "{'conversation': %s}", chat), "\"closed\"");
    close_and_wait(bob);
    free(chat);
    puts("the C program has passed");
    return 0;
}
