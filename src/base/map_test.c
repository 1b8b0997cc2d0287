/* map_test.c - lookups, removals and walks are right at every stage of incremental growth. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
/* cmocka wants the lines above first. */
#include <cmocka.h>

#include "base/map.h"

#define ITEMS 40000u

static struct item {
    struct map_node node;
    uint32_t key;
} items[ITEMS];

static void *heap_get(struct mem *mem, size_t size_bytes)
{
    (void)mem;
    return calloc(1, size_bytes);
}

static void heap_put(struct mem *mem, void *block, size_t size_bytes)
{
    (void)mem;
    (void)size_bytes;
    free(block);
}

static void grows_incrementally(void **state)
{
    struct mem mem = {.get = heap_get, .put = heap_put};
    struct map map;
    uint32_t walks_during_growth = 0;
    (void)state;
    map_init(&map, &mem, 7);
    for (uint32_t i = 0; i < ITEMS; i++) {
        struct map_node *older = &items[i / 2].node;
        items[i].key = i;
        items[i].node.key = view_of(&items[i].key, sizeof(items[i].key));
        assert_true(map_insert(&map, &items[i].node));
        map_remove(&map, older);
        assert_null(map_find(&map, older->key));
        assert_true(map_insert(&map, older));
        if (i % 1000 != 0) continue;
        uint32_t seen = 0;
        map_foreach (node, &map) {
            assert_ptr_equal(map_find(&map, node->key), node);
            seen++;
        }
        assert_int_equal(seen, i + 1);
        walks_during_growth += map.unsplit > 0;
    }
    assert_true(walks_during_growth > 0);
    assert_int_equal(map.unsplit, 0);
    map_free(&map);
    assert_int_equal(mem_used(&mem), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(grows_incrementally),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
