// Package private reaches the fields of protoactor-go's structs that have no accessor. It finds them by name, so it also
// works for the types that protoactor-go doesn't export.
package private

import (
	"fmt"
	"reflect"
)

// Set sets a field of the struct that owner points to. It returns an error if this version of protoactor-go has no such field.
func Set(owner any, name string, value any) error {
	field, err := fieldOf(owner, name)
	if err != nil {
		return err
	}
	if !reflect.TypeOf(value).AssignableTo(field.Type()) {
		return fmt.Errorf("in this version of protoactor-go, field %s of %T is no %T", name, owner, value)
	}
	field.Set(reflect.ValueOf(value))
	return nil
}

// Allocate points a field of the struct that owner points to at a new zero value, and returns that pointer.
func Allocate(owner any, name string) (any, error) {
	field, err := fieldOf(owner, name)
	if err != nil {
		return nil, err
	}
	if field.Kind() != reflect.Pointer {
		return nil, fmt.Errorf("in this version of protoactor-go, field %s of %T is no pointer", name, owner)
	}
	field.Set(reflect.New(field.Type().Elem()))
	return field.Interface(), nil
}

func fieldOf(owner any, name string) (reflect.Value, error) {
	if of := reflect.ValueOf(owner); of.Kind() == reflect.Pointer && of.Elem().Kind() == reflect.Struct {
		if field := of.Elem().FieldByName(name); field.IsValid() {
			return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem(), nil
		}
	}
	return reflect.Value{}, fmt.Errorf("in this version of protoactor-go, %T has no field %s", owner, name)
}
