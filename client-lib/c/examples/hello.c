/* Signs up, sends a message, and waits until the server has it: hello ADDRESS HANDLE PEER */
#include <rove.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

static sem_t answered;
static char result[4096];

static void keep(void *context, bool is_error, const char *json, size_t length) {
    (void)length;
    *(bool *)context = is_error;
    snprintf(result, sizeof result, "%s", json);
    sem_post(&answered);
}

/* Makes a call, and waits for its result. */
static void call(rove_client client, const char *name, const char *arguments) {
    bool is_error = false;
    if (rove_call(client, name, arguments, keep, &is_error, NULL) != ROVE_OK) abort();
    sem_wait(&answered);
    printf("%s: %s\n", name, result);
    if (is_error) exit(1);
}

int main(int count, char **words) {
    char arguments[8192];
    rove_client client;
    bool is_error;
    if (count != 4) return 2;
    sem_init(&answered, 0, 0);
    if (rove_open("{\"store\": \"hello.db\"}", &client) != ROVE_OK) return 1;

    /* A real program writes its JSON with a library, which escapes the texts. */
    snprintf(arguments, sizeof arguments, "{\"server\": \"%s\", \"handle\": \"%s\", \"password\": \"correct horse\"}",
             words[1], words[2]);
    call(client, "signUp", arguments);
    snprintf(arguments, sizeof arguments, "{\"handle\": \"%s\"}", words[3]);
    call(client, "createDirect", arguments);
    snprintf(arguments, sizeof arguments, "{\"conversation\": %s, \"text\": \"Hello from C\"}", result);
    call(client, "send", arguments);
    snprintf(arguments, sizeof arguments, "{\"item\": %s}", result);
    call(client, "posted", arguments);

    rove_close(client, keep, &is_error);
    sem_wait(&answered);
    return 0;
}
